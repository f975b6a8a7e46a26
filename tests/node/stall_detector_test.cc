#include "kahuna/node/replica/disk/stall_detector.h"

#include <gtest/gtest.h>

#include "tests/node/manual_host.h"

namespace kahuna::node {
namespace {

struct StallDetectorTest : public testing::Test {
  node_test::ManualHost host;
  Clock& clock = *host.host().clock;
  int changes = 0;
  StallDetector stalls{clock, Duration::seconds(1), [this] { ++changes; }};

  // Each operation takes 50 ms.
  void run_operations(int count) {
    for (int i = 0; i < count; ++i) {
      const Time since = clock.now();
      stalls.begin(DiskOperation::kLogWrite, since);
      host.advance(Duration::millis(50));
      stalls.end(DiskOperation::kLogWrite, since);
    }
  }
};

TEST_F(StallDetectorTest, ABusyDiskIsNotStalled) {
  run_operations(100);
  EXPECT_EQ(changes, 0);
}

TEST_F(StallDetectorTest, FindsOneHungOperationAmongQuickOnes) {
  const Time since = clock.now();
  stalls.begin(DiskOperation::kLogWrite, since);
  run_operations(14);
  EXPECT_FALSE(stalls.is_stalled());
  run_operations(14);
  EXPECT_TRUE(stalls.is_stalled());
  stalls.end(DiskOperation::kLogWrite, since);
  run_operations(6);
  EXPECT_FALSE(stalls.is_stalled());
  EXPECT_EQ(changes, 2);
}

TEST_F(StallDetectorTest, ALongOperationCountsFromItsDeadline) {
  stalls.begin(DiskOperation::kLogWrite, clock.now() + Duration::seconds(3));
  run_operations(70);
  EXPECT_FALSE(stalls.is_stalled());
  run_operations(20);
  EXPECT_TRUE(stalls.is_stalled());
}

TEST_F(StallDetectorTest, NamesTheLongestWaitAndItsLastError) {
  stalls.begin(DiskOperation::kStoreFlush, clock.now());
  stalls.set_error(DiskOperation::kStoreFlush, "first");
  run_operations(10);
  stalls.begin(DiskOperation::kStoreRead, clock.now());
  stalls.set_error(DiskOperation::kStoreFlush, "second");
  run_operations(100);
  EXPECT_EQ(stalls.stall().level, DiskStall::Level::kHung);
  EXPECT_EQ(stalls.stall().operation, "store-flush");
  EXPECT_EQ(stalls.stall().last_error, "second");
}

TEST_F(StallDetectorTest, ASlowDiskThatAnswersIsNotHung) {
  Time earlier = clock.now();
  stalls.begin(DiskOperation::kLogWrite, earlier);
  for (int i = 0; i < 10; ++i) {
    const Time since = clock.now();
    stalls.begin(DiskOperation::kLogWrite, since);
    run_operations(40);
    stalls.end(DiskOperation::kLogWrite, std::exchange(earlier, since));
  }
  EXPECT_EQ(stalls.stall().level, DiskStall::Level::kStalled);
  EXPECT_EQ(changes, 1);
}

}  // namespace
}  // namespace kahuna::node
