// Flushes that take time, as in the simulator (Pace, kahuna/engine/engine.h).
#include <gtest/gtest.h>

#include "tests/engine/machine.h"

namespace kahuna::engine {
namespace {

constexpr PartitionId kGroup{3};

class EnginePace : public testing::TestWithParam<Kind> {
 protected:
  void SetUp() override {
    machine_.options().pace = [] { return Duration::millis(100); };
    machine_.open();
  }
  void apply(uint64_t index) {
    WriteBatch batch;
    batch.put("\x30row", std::to_string(index));
    batch.set_applied({kGroup, {Index(index), Term(1)}});
    ASSERT_TRUE(machine_.engine().write(batch).has_value());
  }
  static Index at(const std::map<PartitionId, raft::LogPosition>& marks) {
    auto mark = marks.find(kGroup);
    return mark == marks.end() ? Index() : mark->second.index;
  }
  Machine machine_{GetParam()};
};

TEST_P(EnginePace, AFlushExcludesConcurrentWrites) {
  apply(7);
  bool done = false;
  machine_.engine().flush([&](Result<> flushed) { done = flushed.has_value(); });
  machine_.loop().advance(Duration::millis(50));
  apply(8);
  EXPECT_FALSE(done);
  EXPECT_EQ(at(machine_.engine().flushed()), Index());
  machine_.loop().advance(Duration::seconds(2));
  EXPECT_TRUE(done);
  EXPECT_EQ(at(machine_.engine().flushed()), Index(7));
  machine_.crash();
  machine_.open();
  EXPECT_EQ(at(machine_.engine().applied()), Index(7));
}

TEST_P(EnginePace, ACrashDuringAFlushKeepsThePreviousFlush) {
  apply(7);
  machine_.engine().flush([](Result<>) {});
  machine_.loop().advance(Duration::seconds(2));
  apply(8);
  machine_.engine().flush([](Result<>) { FAIL() << "the process is dead"; });
  machine_.loop().advance(Duration::millis(50));
  machine_.crash();
  machine_.open();
  EXPECT_EQ(at(machine_.engine().applied()), Index(7));
}

INSTANTIATE_TEST_SUITE_P(Simulated, EnginePace,
                         testing::Values(Kind::kMemory, Kind::kRocksSimulated),
                         [](const auto& info) {
                           return info.param == Kind::kMemory ? "memory" : "rocks";
                         });

}  // namespace
}  // namespace kahuna::engine
