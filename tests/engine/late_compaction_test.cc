// RocksDB stops writes and flushes while level 0 is full.
#include <gtest/gtest.h>

#include <algorithm>

#include "kahuna/engine/retries.h"
#include "tests/engine/machine.h"

namespace kahuna::engine {
namespace {

class LateCompaction : public testing::Test {
 protected:
  static constexpr PartitionId kPartition{3};
  static constexpr uint64_t kTables = 4;

  // A write falls into the last flush, so the next flush has work.
  void SetUp() override {
    machine.options().level0_tables_max = kTables;
    machine.options().backlog_percent = backlog_percent;
    machine.options().holds_compactions = [this](bool) { return is_held; };
    machine.options().on_warning = [this](std::string text) {
      warnings.push_back(std::move(text));
    };
    machine.open();
    ASSERT_EQ(warnings, std::vector<std::string>());
    ASSERT_TRUE(machine.engine().write(batch_at(1)));
    for (uint64_t table = 1; table <= kTables; ++table) {
      machine.engine().flush([](const Result<>& flushed) { EXPECT_TRUE(flushed); });
      ASSERT_TRUE(machine.engine().write(batch_at(table + 1)));
      machine.loop().settle();
    }
  }

  static WriteBatch batch_at(uint64_t index) {
    WriteBatch batch;
    batch.put("0row", std::to_string(index));
    batch.set_applied({kPartition, {Index(index), Term(1)}});
    return batch;
  }
  static ErrorCode code_of(const Result<>& result) {
    return result ? ErrorCode::kOk : result.error().code;
  }
  void compact() {
    is_held = false;
    machine.loop().advance(Duration::seconds(5));
  }
  Index index_after_a_crash() {
    machine.crash();
    machine.open();
    return machine.engine().applied().at(kPartition).index;
  }
  int64_t warnings_with(std::string_view words) const {
    return std::ranges::count_if(warnings, [&](const auto& text) { return text.contains(words); });
  }

  bool is_held = true;
  std::shared_ptr<std::atomic<uint32_t>> backlog_percent =
      std::make_shared<std::atomic<uint32_t>>();
  std::vector<std::string> warnings;
  Machine machine{Kind::kRocksSimulated};
};

TEST_F(LateCompaction, TheBacklogIsReportedUntilACompactionEnds) {
  EXPECT_EQ(*backlog_percent, 100);
  compact();
  EXPECT_EQ(*backlog_percent, 0);
}

TEST_F(LateCompaction, ARefusedFlushSucceedsLater) {
  EXPECT_EQ(code_of(machine.engine().write(batch_at(9))), ErrorCode::kOverloaded);
  EXPECT_EQ(code_of(machine.flush()), ErrorCode::kOverloaded);
  EXPECT_EQ(machine.engine().flushed().at(kPartition).index, Index(kTables));
  EXPECT_EQ(warnings_with("Stopping writes"), 1);
  compact();
  EXPECT_TRUE(machine.flush());
  EXPECT_EQ(index_after_a_crash(), Index(kTables + 1));
}

TEST_F(LateCompaction, AFiberWaitsForIt) {
  Fibers fibers(machine.loop(), machine.loop());
  fibers.spawn("restore", [&](Suspend s) {
    EXPECT_TRUE(write_with_retries(s, machine.loop(), machine.engine(), batch_at(9)));
    EXPECT_TRUE(flush_with_retries(s, machine.loop(), machine.engine()));
  });
  machine.loop().advance(Duration::seconds(5));
  compact();
  EXPECT_EQ(index_after_a_crash(), Index(9));
}

TEST_F(LateCompaction, AFullDiskIsNamedAndPasses) {
  machine.disk().fail_appends = 1'000'000;
  compact();
  EXPECT_EQ(code_of(machine.flush()), ErrorCode::kNoSpace);
  EXPECT_EQ(warnings_with("after background compaction error"), 1) << "of several attempts";
  machine.disk().fail_appends = 0;
  compact();
  EXPECT_TRUE(machine.flush());
  EXPECT_EQ(index_after_a_crash(), Index(kTables + 1));
}

TEST_F(LateCompaction, ItsFailureIsFinal) {
  machine.disk().fail_syncs = 1;
  compact();
  EXPECT_EQ(code_of(machine.engine().write(batch_at(9))), ErrorCode::kIo);
  EXPECT_EQ(code_of(machine.flush()), ErrorCode::kIo);
}

}  // namespace
}  // namespace kahuna::engine
