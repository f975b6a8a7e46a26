// The claims of one node's replicas.
#include "kahuna/node/replica/state/range_owners.h"

#include <gtest/gtest.h>

namespace kahuna::node {
namespace {

partition::Descriptor claimed(uint64_t id, uint64_t generation, const char* start,
                              const char* end) {
  return {PartitionId(id), generation, start, end};
}

TEST(RangeOwners, ChildWaitsUntilItsParentHasShrunk) {
  RangeOwners range_owners;
  ASSERT_TRUE(range_owners.claim(claimed(1, 1, "a", "")).granted);
  ASSERT_TRUE(range_owners.claim(claimed(1, 2, "a", "m")).granted);
  const RangeOwners::Verdict early = range_owners.claim(claimed(2, 2, "m", ""));
  EXPECT_FALSE(early.granted);
  EXPECT_TRUE(early.absorbed.empty());
  range_owners.narrow(claimed(1, 2, "a", "m"));
  EXPECT_TRUE(range_owners.claim(claimed(2, 2, "m", "")).granted);
}

TEST(RangeOwners, ChildTakesNoOtherStateBeforeItIsOpened) {
  RangeOwners range_owners;
  ASSERT_TRUE(range_owners.claim(claimed(1, 1, "a", "")).granted);
  range_owners.split(claimed(1, 2, "a", "m"), claimed(2, 2, "m", ""));
  EXPECT_FALSE(range_owners.claim(claimed(2, 2, "m", "")).granted);
  range_owners.child_opened(claimed(2, 2, "m", ""));
  EXPECT_TRUE(range_owners.claim(claimed(2, 2, "m", "")).granted);
}

TEST(RangeOwners, MergeNamesTheReplicaInItsWay) {
  RangeOwners range_owners;
  ASSERT_TRUE(range_owners.claim(claimed(2, 2, "m", "")).granted);
  EXPECT_EQ(range_owners.claim(claimed(1, 3, "a", "")).absorbed, std::vector{PartitionId(2)});
  range_owners.vacate(claimed(2, 2, "m", ""));
  EXPECT_TRUE(range_owners.claim(claimed(1, 3, "a", "")).granted);
}

TEST(RangeOwners, EarlierGenerationNeverFollowsALaterOne) {
  RangeOwners range_owners;
  ASSERT_TRUE(range_owners.claim(claimed(3, 4, "m", "")).granted);
  EXPECT_TRUE(range_owners.claim(claimed(1, 3, "a", "")).outdated);
  range_owners.vacate(claimed(3, 4, "m", ""));
  EXPECT_FALSE(range_owners.claim(claimed(1, 3, "a", "")).granted);
}

}  // namespace
}  // namespace kahuna::node
