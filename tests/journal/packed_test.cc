// Format 3: deferred headers share their pages (format.md, "Packed headers").
#include <gtest/gtest.h>

#include "kahuna/journal/format.h"
#include "steps.h"

namespace kahuna::journal_test {
namespace {

using journal::kPageBytes;

class JournalPacked : public testing::Test {
 protected:
  JournalPacked() : h_(11, options()) { h_.defers_headers = true; }
  static journal::Options options() {
    journal::Options options = Harness::small_options();
    options.segment_bytes = size_t{1} << 20;
    options.direct = true;
    return options;
  }

  void open_packed() {
    h_.packs_headers = true;
    open_ready(h_);
    add_and_settle(h_, 1);
  }
  // Returns the pages that so many batches and their headers take.
  uint64_t pages_for(int batches) {
    const uint64_t before = h_.journal->statistics().bytes;
    for (int i = 0; i < batches; ++i) add_and_settle(h_, 1);
    h_.machine->advance(journal::kHeaderDelay);
    h_.machine->settle();
    return (h_.journal->statistics().bytes - before) / kPageBytes;
  }

  Harness h_;
};

TEST_F(JournalPacked, EightHeadersShareAPage) {
  open_packed();
  EXPECT_EQ(pages_for(16), 16U + 2);
  EXPECT_EQ(pages_for(17), 17U + 3);
}

TEST_F(JournalPacked, AWrittenPageTakesNoFurtherHeader) {
  open_packed();
  EXPECT_EQ(pages_for(2), 2U + 1);
  EXPECT_EQ(pages_for(2), 2U + 1);
}

TEST_F(JournalPacked, AJournalOfFormat2OpensAndGoesOnInFormat3) {
  open_ready(h_);
  add_and_settle(h_, 1);
  EXPECT_EQ(pages_for(8), 16U);
  h_.crash();
  open_packed();
  EXPECT_EQ(pages_for(8), 9U);
  h_.crash();
  h_.packs_headers = false;
  open_ready(h_);
  EXPECT_EQ(h_.live[1].log.size(), 18U);
  add_and_settle(h_, 1);
  EXPECT_EQ(pages_for(8), 9U);
}

TEST_F(JournalPacked, TheLossOfAnyOnePageLosesNoEntrySilently) {
  open_packed();
  pages_for(20);
  h_.kill();
  int with_lost_entries = 0;
  for (const std::string& name : h_.disk.names()) {
    const std::vector<std::byte>& bytes = *h_.disk.bytes(name);
    for (size_t at = journal::kBodyZone; at < bytes.size(); at += kPageBytes) {
      const auto is_zero = [](std::byte each) { return each == std::byte{}; };
      if (std::ranges::all_of(ByteView(bytes).subspan(at, kPageBytes), is_zero)) continue;
      Harness copy(1, options());
      copy.expect_faulty = copy.lost_acknowledged = true;
      copy.disk = h_.disk.clone();
      copy.acked = h_.acked;
      copy.live = h_.live;
      std::ranges::fill(MutableByteView(*copy.disk.bytes(name)).subspan(at, kPageBytes),
                        std::byte{0xdb});
      ASSERT_EQ(copy.open(), "") << name << " at " << at;
      EXPECT_FALSE(copy.is_uncertain) << name << " at " << at;
      EXPECT_EQ(copy.live[1].log.size() + copy.live[1].tail.size(), 21U) << name << " at " << at;
      with_lost_entries += copy.live[1].tail.empty() ? 0 : 1;
    }
  }
  EXPECT_EQ(with_lost_entries, 21);
}

}  // namespace
}  // namespace kahuna::journal_test
