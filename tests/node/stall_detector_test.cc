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
      stalls.begin(since);
      host.advance(Duration::millis(50));
      stalls.end(since);
    }
  }
};

TEST_F(StallDetectorTest, ABusyDiskIsNotStalled) {
  run_operations(100);
  EXPECT_EQ(changes, 0);
}

TEST_F(StallDetectorTest, FindsOneHungOperationAmongQuickOnes) {
  const Time since = clock.now();
  stalls.begin(since);
  run_operations(14);
  EXPECT_FALSE(stalls.is_stalled());
  run_operations(14);
  EXPECT_TRUE(stalls.is_stalled());
  stalls.end(since);
  run_operations(6);
  EXPECT_FALSE(stalls.is_stalled());
  EXPECT_EQ(changes, 2);
}

TEST_F(StallDetectorTest, ALongOperationCountsFromItsDeadline) {
  stalls.begin(clock.now() + Duration::seconds(3));
  run_operations(70);
  EXPECT_FALSE(stalls.is_stalled());
  run_operations(20);
  EXPECT_TRUE(stalls.is_stalled());
}

}  // namespace
}  // namespace kahuna::node
