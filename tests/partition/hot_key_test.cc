// The versions and the history of a key that is written thousands of times between two saves.
#include <gtest/gtest.h>

#include <map>
#include <string>

#include "kahuna/partition/format/versions.h"
#include "kahuna/txn/timeline.h"
#include "tests/partition/replica.h"

namespace kahuna::partition {
namespace {

class HotKey : public testing::Test {
 protected:
  static constexpr uint64_t kStart = txn::timestamp_of(1'800'000'000'000).value();

  HotKey() { replica_.engine().keep({.revisions = Limits().revisions}); }
  Reply put(const std::string& key, const std::string& value, uint64_t offset) {
    Command command = set_command(key, value, ++sequence_);
    command.heard = Timestamp(kStart + offset);
    return replica_.stage(command, {}, level_);
  }
  void write_blocks(uint64_t blocks, uint64_t writes_each, size_t value_bytes = 0) {
    for (const char* key : {"b/a", "b/z"}) put(key, "cold", 1);
    for (uint64_t i = 0; i < blocks * writes_each; ++i) {
      const std::string value = std::to_string(i) + std::string(value_bytes, ' ');
      values_[put("b/hot", value, (i / writes_each * kVersionBlock) + (i % writes_each * 2))
                  .version] = value;
    }
    replica_.write();
    replica_.reopen();
  }
  // Gets and scans show the right write, or all fail.
  bool is_readable(Timestamp at) {
    const std::string& value = std::prev(values_.upper_bound(at))->second;
    const auto found = replica_.machine().get("b/hot", at);
    EXPECT_TRUE(found ? (*found)->value == value : found.error().text.contains("too often"));
    for (const bool descending : {false, true}) {
      const auto page =
          replica_.machine().scan({.bucket = "b", .limit = 9, .descending = descending, .at = at});
      EXPECT_EQ(page.has_value(), found.has_value());
      EXPECT_TRUE(!page || (page->items.size() == 3 && page->items[1].record.value == value));
    }
    return found.has_value();
  }

  TestReplica replica_;
  SemanticLevel level_ = kUniqueVersionsLevel;
  uint64_t sequence_ = 0;
  std::map<Timestamp, std::string> values_;
};

TEST_F(HotKey, KeepsFewRowsAndNeverShowsAnotherWrite) {
  write_blocks(50, 61);
  EXPECT_LT(replica_.rows().size(), 700U);
  size_t readable = 0;
  for (const auto& [version, value] : values_) {
    readable += is_readable(version) ? 1 : 0;
    EXPECT_TRUE(is_readable(next_block(version)));
  }
  EXPECT_GT(readable, 500U);
}

TEST_F(HotKey, KeepsEightWritesOfABlock) {
  write_blocks(20, 8, 10'000);
  for (const auto& [version, value] : values_) EXPECT_TRUE(is_readable(version));
}

TEST_F(HotKey, LeavesNoGapBelowItsLevel) {
  level_ = kUniqueVersionsLevel.prev();
  write_blocks(20, 61);
  for (const auto& [version, value] : values_) EXPECT_TRUE(is_readable(version));
}

TEST_F(HotKey, KeepsTheLastRevisionsOfLargeValues) {
  write_blocks(3, 10, 100'000);
  const auto history = [&](int64_t from) {
    return replica_.machine().history("b/hot", Revision(from), 1);
  };
  for (int revision = 14; revision < 30; ++revision) {
    const Record record = history(revision).value().at(0).record;
    EXPECT_EQ(std::stoi(record.value), revision);
    EXPECT_TRUE(is_unusable_version(record.version) || values_[record.version] == record.value);
  }
}

TEST_F(HotKey, ReplyAndRetryMarkASharedVersion) {
  for (int attempt = 0; attempt < 2; ++attempt, --sequence_)
    EXPECT_EQ(put("k", "v", kSharedOffset).version, Timestamp(kStart + kUnusableOffset));
  EXPECT_EQ(replica_.get("k")->revision, Revision(0));
}

}  // namespace
}  // namespace kahuna::partition
