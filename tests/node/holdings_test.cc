// The claims of one node's replicas.
#include "kahuna/node/replica/holdings.h"

#include <gtest/gtest.h>

namespace kahuna::node {
namespace {

partition::Descriptor claimed(uint64_t id, uint64_t generation, const char* start,
                              const char* end) {
  return {PartitionId(id), generation, start, end};
}

TEST(Holdings, ChildWaitsUntilItsParentHasShrunk) {
  Holdings holdings;
  ASSERT_TRUE(holdings.claim(claimed(1, 1, "a", "")).granted);
  ASSERT_TRUE(holdings.claim(claimed(1, 2, "a", "m")).granted);
  const Holdings::Verdict early = holdings.claim(claimed(2, 2, "m", ""));
  EXPECT_FALSE(early.granted);
  EXPECT_TRUE(early.absorbed.empty());
  holdings.narrow(claimed(1, 2, "a", "m"));
  EXPECT_TRUE(holdings.claim(claimed(2, 2, "m", "")).granted);
}

TEST(Holdings, ChildTakesNoOtherStateBeforeItsBirth) {
  Holdings holdings;
  ASSERT_TRUE(holdings.claim(claimed(1, 1, "a", "")).granted);
  holdings.split(claimed(1, 2, "a", "m"), claimed(2, 2, "m", ""));
  EXPECT_FALSE(holdings.claim(claimed(2, 2, "m", "")).granted);
  holdings.born(claimed(2, 2, "m", ""));
  EXPECT_TRUE(holdings.claim(claimed(2, 2, "m", "")).granted);
}

TEST(Holdings, MergeNamesTheReplicaInItsWay) {
  Holdings holdings;
  ASSERT_TRUE(holdings.claim(claimed(2, 2, "m", "")).granted);
  EXPECT_EQ(holdings.claim(claimed(1, 3, "a", "")).absorbed, std::vector{PartitionId(2)});
  holdings.vacate(claimed(2, 2, "m", ""));
  EXPECT_TRUE(holdings.claim(claimed(1, 3, "a", "")).granted);
}

TEST(Holdings, EarlierGenerationNeverFollowsALaterOne) {
  Holdings holdings;
  ASSERT_TRUE(holdings.claim(claimed(3, 4, "m", "")).granted);
  EXPECT_TRUE(holdings.claim(claimed(1, 3, "a", "")).outdated);
  holdings.vacate(claimed(3, 4, "m", ""));
  EXPECT_FALSE(holdings.claim(claimed(1, 3, "a", "")).granted);
}

}  // namespace
}  // namespace kahuna::node
