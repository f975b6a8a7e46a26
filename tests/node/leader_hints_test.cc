#include "kahuna/node/routing/leader_hints.h"

#include <gtest/gtest.h>

namespace kahuna::node {
namespace {

constexpr PartitionId kPartition{7};
constexpr NodeId kFirst{1}, kSecond{2}, kThird{3};
constexpr Time kNow = Time::from_nanos(1'000'000'000);

class Hints : public testing::Test {
 protected:
  void SetUp() override { ASSERT_EQ(hints_.guess(kPartition), kFirst); }
  NodeId guess_after_overload(NodeId node, Time now) {
    hints_.on_overload(kPartition, node, now);
    return hints_.guess(kPartition);
  }

  LeaderHints hints_{[](PartitionId, bool) { return std::vector{kFirst, kSecond, kThird}; }};
};

TEST_F(Hints, AnOverloadedLeaderKeepsItsHintWhileItServesRequests) {
  for (int64_t round = 0; round < 3; ++round) {
    const Time now = kNow + (LeaderHints::kBusyMax * round);
    hints_.hit(kPartition, kFirst);
    EXPECT_EQ(guess_after_overload(kFirst, now), kFirst);
    EXPECT_EQ(guess_after_overload(kFirst, now + (LeaderHints::kBusyMax / 2)), kFirst);
  }
}

TEST_F(Hints, ANodeThatOnlyRefusesLosesItsHint) {
  hints_.miss(kPartition, kFirst, /*named=*/kThird);
  EXPECT_EQ(guess_after_overload(kThird, kNow), kThird);
  EXPECT_EQ(guess_after_overload(kThird, kNow + LeaderHints::kBusyMax), kSecond);
}

TEST_F(Hints, AGuessMovesOnAfterOneRefusal) {
  EXPECT_EQ(guess_after_overload(kFirst, kNow), kSecond);
}

}  // namespace
}  // namespace kahuna::node
