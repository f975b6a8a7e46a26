#include "kahuna/node/ephemeral/fair_shares.h"

#include <gtest/gtest.h>

namespace kahuna::node {
namespace {

TEST(FairShares, GiveOneLoopAllThatTheOthersLeaveFree) {
  FairShares shares(4, 100);
  EXPECT_EQ(shares.limit(2), 400U);
  shares.report(0, 30);
  shares.report(2, 370);
  EXPECT_EQ(shares.limit(2), 370U);
}

TEST(FairShares, TakeMemoryBackFromTheLargestLoop) {
  FairShares shares(4, 100);
  shares.report(0, 400);
  EXPECT_EQ(shares.limit(1), 200U);
  shares.report(1, 200);
  EXPECT_EQ(shares.limit(0), 200U);
  shares.report(2, 500);
  shares.report(3, 100);
  EXPECT_EQ(shares.limit(0), 100U);
}

}  // namespace
}  // namespace kahuna::node
