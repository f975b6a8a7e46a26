// Formats 2 and 3: one write a batch, and what is left of the repair of rot (format.md, "Deferred headers").
#include <gtest/gtest.h>

#include "kahuna/journal/format.h"
#include "steps.h"

namespace kahuna::journal_test {
namespace {

enum class Mode : uint8_t { kBuffered, kDirect, kPacked };

class JournalDeferred : public testing::TestWithParam<Mode> {
 protected:
  JournalDeferred() : h_(7, options()) {
    h_.defers_headers = true;
    h_.packs_headers = GetParam() == Mode::kPacked;
    h_.expect_faulty = h_.lost_acknowledged = true;
    open_ready(h_);
    add_and_settle(h_, 1);  // the first batch of the segment, with the group's first vote
  }
  static journal::Options options() {
    journal::Options options = Harness::small_options();
    options.segment_bytes = size_t{512} << 10;
    options.direct = GetParam() != Mode::kBuffered;
    return options;
  }

  void add_batches(int count) {
    for (int i = 0; i < count; ++i) add_and_settle(h_, 1);
  }
  void wait_for_headers() {
    h_.machine->advance(journal::kHeaderDelay);
    h_.machine->settle();
  }
  // Rots every body sector of the batches [newest - from, newest - to].
  void rot_bodies(uint64_t from, uint64_t to) {
    struct Body {
      uint64_t batch;
      std::byte* sector;
    };
    std::vector<Body> bodies;
    uint64_t newest = 0;
    for (const std::string& name : h_.disk.names()) {
      auto& bytes = *h_.disk.bytes(name);
      const auto header = journal::decode_segment_header(ByteView(bytes).first(kSector));
      for (uint64_t at = journal::kBodyZone; header && at < bytes.size(); at += kSector) {
        const auto sector =
            journal::inspect_sector(header->id, at, ByteView(bytes).subspan(at, kSector));
        if (sector.state != journal::SectorState::kWritten || sector.zone != journal::Zone::kBody)
          continue;
        bodies.push_back({sector.batch, &bytes[at]});
        newest = std::max(newest, sector.batch);
      }
    }
    for (const Body& body : bodies)
      if (body.batch + from >= newest && body.batch + to <= newest) *body.sector ^= std::byte{1};
  }
  size_t lost_entries() {
    return static_cast<size_t>(
        std::ranges::count_if(h_.live[1].tail, [](const auto& each) { return each.second.lost; }));
  }
  // Whether the journal opens after a kill and such rot, and names the lost entries.
  bool survives_rot(uint64_t from, uint64_t to, size_t entries) {
    h_.kill();
    rot_bodies(from, to);
    return h_.open().empty() && lost_entries() == entries;
  }
  bool keeps_a_vote() {
    add_batches(3);
    h_.vote(1);
    h_.machine->settle();
    const raft::HardState voted = h_.live[1].hard_state;
    return survives_rot(4, 0, 3) && h_.live[1].hard_state == voted;
  }
  bool names_the_first_batch_of_a_segment() {
    h_.kill();
    open_ready(h_);
    add_batches(1);
    return survives_rot(0, 0, 1);
  }
  bool reports_rot_in_the_newest_body() {
    add_batches(2);
    return survives_rot(0, 0, 0) && h_.is_uncertain;
  }
  journal::ScrubReport scrub() {
    journal::ScrubReport report;
    bool has_ended = false;
    h_.machine->fibers().spawn("scrub", [&](Suspend s) {
      report = h_.journal->scrub(s, size_t{1} << 40);
      has_ended = true;
    });
    while (!has_ended) {
      h_.machine->settle();
      h_.machine->advance(Duration::micros(1));
    }
    return report;
  }

  Harness h_;
};

TEST_P(JournalDeferred, ABatchTakesOneWriteAndTheHeadersShareAnother) {
  const uint64_t before = h_.disk.durable_writes;
  add_batches(20);
  EXPECT_TRUE(h_.pending.empty());
  EXPECT_EQ(h_.disk.durable_writes - before, 20U);
  wait_for_headers();
  EXPECT_EQ(h_.disk.durable_writes - before, 21U);
  wait_for_headers();
  EXPECT_EQ(h_.disk.durable_writes - before, 21U);
}

TEST_P(JournalDeferred, AVoteWaitsForItsHeader) {
  EXPECT_TRUE(keeps_a_vote());
}

TEST_P(JournalDeferred, TheFirstBatchOfASegmentWaitsForItsHeader) {
  EXPECT_TRUE(names_the_first_batch_of_a_segment());
}

TEST_P(JournalDeferred, TheNextBodyNamesTheEntriesOfARottenOne) {
  for (uint64_t age = 1; age <= 3; ++age) {
    SCOPED_TRACE(age);
    add_batches(4);
    ASSERT_TRUE(survives_rot(age, age, 1));
    h_.restore(1, h_.live[1].tail.size());
    h_.machine->settle();
  }
}

TEST_P(JournalDeferred, TheHeadersNameTheEntriesOfManyRottenBodiesInARow) {
  add_batches(16);
  wait_for_headers();
  EXPECT_TRUE(survives_rot(15, 0, 16));
}

TEST_P(JournalDeferred, RotInTheNewestBodyBeforeItsHeaderIsUncertainAndNoTear) {
  EXPECT_TRUE(reports_rot_in_the_newest_body());
}

TEST_P(JournalDeferred, AScrubTakesNoDeferredHeaderForDamage) {
  add_batches(5);
  EXPECT_EQ(scrub().damaged, std::vector<std::string>());
  add_batches(5);
  h_.crash();
  open_ready(h_);
  EXPECT_EQ(h_.live[1].log.size(), 11U);
  EXPECT_EQ(scrub().damaged, std::vector<std::string>());
  rot_bodies(4, 4);
  EXPECT_EQ(scrub().damaged.size(), 1U);
}

TEST_P(JournalDeferred, TheFormatStaysAfterARestart) {
  h_.defers_headers = h_.packs_headers = false;
  h_.kill();
  open_ready(h_);
  add_batches(1);
  const uint64_t before = h_.disk.durable_writes;
  add_batches(5);
  EXPECT_EQ(h_.disk.durable_writes - before, 5U);
}

INSTANTIATE_TEST_SUITE_P(Buffered, JournalDeferred, testing::Values(Mode::kBuffered));
INSTANTIATE_TEST_SUITE_P(Direct, JournalDeferred, testing::Values(Mode::kDirect));
INSTANTIATE_TEST_SUITE_P(Packed, JournalDeferred, testing::Values(Mode::kPacked));

TEST(JournalFormats, AJournalOfFormat1GoesOnInFormat2AtOnce) {
  Harness h(3);
  open_ready(h);
  add_and_settle(h, 1, 3);
  uint64_t before = h.disk.durable_writes;
  add_and_settle(h, 1);
  EXPECT_EQ(h.disk.durable_writes - before, 2U);

  h.defers_headers = true;
  h.kill();
  open_ready(h);
  add_and_settle(h, 1);
  before = h.disk.durable_writes;
  add_and_settle(h, 1);
  EXPECT_EQ(h.disk.durable_writes - before, 1U);
  h.crash();
  ASSERT_EQ(h.open(), "");
  EXPECT_EQ(h.live[1].log.size(), 6U);
}

}  // namespace
}  // namespace kahuna::journal_test
