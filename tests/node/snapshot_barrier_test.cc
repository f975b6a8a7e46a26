// The wait of writes while a strict snapshot is taken.
#include "kahuna/node/clock/snapshot_barrier.h"

#include <gtest/gtest.h>

#include <vector>

#include "tests/node/manual_host.h"

namespace kahuna::node {
namespace {

class SnapshotBarrierTest : public testing::Test, public TimeSource {
 protected:
  static constexpr uint64_t kSnapshot = 7;
  static constexpr PartitionId kRaised{1};

  SnapshotBarrierTest() { barrier_.raise(kSnapshot, kRaised); }

  void request(Callback<void(Timestamp)> done, Time /*until*/) override {
    requests_.push_back(std::move(done));
  }
  void request_after_election(Callback<void(Timestamp)> /*done*/) override {}
  bool is_fresh() const override { return true; }
  void freshen(Callback<void()> /*done*/) override {}
  void on_proposed() override {}

  // 60 ms pass after it.
  void write(char name) {
    barrier_.wait([this, name] { written_ += name; });
    host_.advance(Duration::millis(60));
  }

  node_test::ManualHost host_;
  SnapshotBarrier barrier_{host_, *this};
  std::vector<Callback<void(Timestamp)>> requests_;
  std::string written_;
};

TEST_F(SnapshotBarrierTest, AWriteWaitsForATimestampThatIsRequestedAfterIt) {
  for (const char name : {'a', 'b', 'c'}) write(name);
  ASSERT_EQ(requests_.size(), 3U);
  EXPECT_EQ(written_, "");
  requests_[1](Timestamp(4));
  requests_[0](Timestamp(2));
  EXPECT_EQ(written_, "ab");
  EXPECT_TRUE(barrier_.lower(kSnapshot, kRaised));
  write('d');
  requests_[2](Timestamp(6));
  EXPECT_EQ(written_, "abcd");
  EXPECT_FALSE(barrier_.delays_writes());
}

TEST_F(SnapshotBarrierTest, IsLostToAWriteThatHasWaitedHalfASecond) {
  write('a');
  host_.advance(Duration::millis(439));
  EXPECT_EQ(written_, "");
  host_.advance(Duration::millis(1));
  EXPECT_EQ(written_, "a");
  EXPECT_FALSE(barrier_.lower(kSnapshot, kRaised));
}

TEST_F(SnapshotBarrierTest, IsLostToAnotherSnapshotAndEndsByItself) {
  barrier_.raise(kSnapshot + 1, PartitionId(2));
  EXPECT_FALSE(barrier_.lower(kSnapshot, kRaised));
  EXPECT_TRUE(barrier_.delays_writes());
  host_.advance(SnapshotBarrier::kLasts);
  EXPECT_FALSE(barrier_.delays_writes());
  EXPECT_FALSE(barrier_.lower(kSnapshot + 1, PartitionId(2)));
}

}  // namespace
}  // namespace kahuna::node
