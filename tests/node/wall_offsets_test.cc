#include "kahuna/node/cluster/wall_offsets.h"

#include <gtest/gtest.h>

#include <array>

namespace kahuna::node {
namespace {

class WallOffsetsTest : public testing::Test {
 protected:
  static constexpr NodeId kPeer{2};
  static Time at(int64_t ms) { return Time() + Duration::millis(ms); }
  static WallTime wall(int64_t ms) { return WallTime() + Duration::millis(ms); }
  // In milliseconds; -1: unknown. Empty: they have not changed.
  std::vector<int64_t> bounds() {
    const auto all = offsets_.take_changed(std::array{kPeer});
    if (!all) return {};
    return {all->front().least.value_or(Duration::millis(-1)).millis(),
            all->front().most.value_or(Duration::millis(-1)).millis()};
  }

  WallOffsets offsets_;
};

TEST_F(WallOffsetsTest, OnlyARoundTripGivesAnUpperBound) {
  offsets_.observe(kPeer, wall(50'000), at(3000));
  EXPECT_EQ(bounds(), (std::vector<int64_t>{47'000, -1}));
  offsets_.observe_between(kPeer, wall(54'000), at(3990), at(4010));
  EXPECT_EQ(bounds(), (std::vector<int64_t>{49'990, 50'010}));
  offsets_.observe_between(kPeer, wall(56'000), at(5000), at(7000));
  offsets_.observe(kPeer, wall(58'000), at(20'000));
  EXPECT_TRUE(bounds().empty()) << "late messages move nothing";
}

TEST_F(WallOffsetsTest, FollowsAStepForwardAtOnceAndAStepBackAfterAWindow) {
  offsets_.observe_between(kPeer, wall(50'000), at(0), at(0));
  offsets_.observe(kPeer, wall(90'000), at(0));
  EXPECT_EQ(bounds(), (std::vector<int64_t>{90'000, 90'000}));
  for (int i = 0; i < 2 * WallOffsets::kWindowReadings; ++i)
    offsets_.observe(kPeer, wall(50'000), at(0));
  EXPECT_EQ(bounds(), (std::vector<int64_t>{50'000, 50'200}));
}

}  // namespace
}  // namespace kahuna::node
