// The checker of splits and merges, against the histories that it must refuse.
#include "sim/cluster/observers/lineage.h"

#include <gtest/gtest.h>

namespace kahuna::sim {
namespace {

using partition::Descriptor;

// Node 0 has split partition 1 at index 5.
class AfterASplit : public testing::Test {
 protected:
  void SetUp() override {
    lineage.found({.voters = {{NodeId(7), 1}}});
    ASSERT_EQ(split(Index(5), left, right), std::nullopt);
  }
  Lineage::Wrong split(Index index, const Descriptor& parent, const Descriptor& child) {
    const partition::RangeChange range_change{.is_split = true, .right = child, .index = index};
    return lineage.applied(0, {.index = index, .range = parent, .range_change = &range_change});
  }
  Lineage::Wrong absorb() {
    const partition::RangeChange range_change{.right = right};
    return lineage.applied(0, {.index = Index(9), .range = merged, .range_change = &range_change});
  }

  const PartitionId one{1}, two{2}, three{3};
  const Descriptor whole{one, 1, "a", ""}, left{one, 2, "a", "m"}, right{two, 2, "m", ""},
      merged{one, 3, "a", ""};
  Lineage lineage{{whole}};
};

TEST_F(AfterASplit, AFrozenNeighbourIsAbsorbedForGood) {
  EXPECT_EQ(lineage.owner_of("x"), two);
  EXPECT_FALSE(lineage.applied(1, {.index = Index(6), .range = right, .frozen = true}));
  EXPECT_FALSE(absorb());
  EXPECT_EQ(lineage.owner_of("x"), one);
  EXPECT_EQ(lineage.counts().merges, 1u);
  EXPECT_TRUE(lineage.applied(1, {Index(7), right}));
}

TEST_F(AfterASplit, AServingNeighbourIsNotAbsorbed) {
  EXPECT_TRUE(absorb());
}

TEST_F(AfterASplit, TheNextSplitNeedsANewIdAHigherGenerationAndNoGap) {
  EXPECT_TRUE(split(Index(6), {one, 3, "a", "c"}, {two, 3, "c", "m"}));
  EXPECT_TRUE(split(Index(7), {one, 3, "a", "c"}, {three, 2, "c", "m"}));
  EXPECT_TRUE(split(Index(8), {one, 3, "a", "c"}, {three, 3, "d", "m"}));
  EXPECT_FALSE(split(Index(9), {one, 3, "a", "c"}, {three, 3, "c", "m"}));
}

TEST_F(AfterASplit, AChildDoesNotShareANodeWithItsLaggingParent) {
  EXPECT_FALSE(lineage.holds(1, {Index(4), whole}));
  EXPECT_FALSE(lineage.holds(2, {Index(5), right}));
  EXPECT_TRUE(lineage.holds(1, {Index(5), right}));
}

TEST_F(AfterASplit, ReplicasAgreeOnRangesAndFirstStates) {
  EXPECT_TRUE(lineage.holds(1, {Index(5), whole}));
  EXPECT_FALSE(lineage.begins_with(0, two, 11));
  EXPECT_TRUE(lineage.begins_with(1, two, 12));
}

TEST_F(AfterASplit, NoVoterOfTheChildIsVacated) {
  EXPECT_FALSE(lineage.vacated(1, NodeId(8), two));
  EXPECT_TRUE(lineage.vacated(0, NodeId(7), two));
}

}  // namespace
}  // namespace kahuna::sim
