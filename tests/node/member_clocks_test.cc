#include "kahuna/node/cluster/member_clocks.h"

#include <gtest/gtest.h>

#include <vector>

namespace kahuna::node {
namespace {

class MemberClocksTest : public ::testing::Test {
 protected:
  static constexpr int64_t kTodayS = 1'800'000'000, kDecadeS = 315'360'000;

  // Members 1, 2, … report clocks with these errors, two seconds apart. Returns the error of the
  // last estimate, or -1 without one. The cluster has written an hour before the first report.
  int64_t error_after(int rounds, const std::vector<int64_t>& errors_s) {
    const std::vector<NodeId> members{NodeId(1), NodeId(2), NodeId(3)};
    const WallTime began = WallTime() + Duration::seconds(kTodayS);
    std::optional<WallTime> estimate;
    for (int round = 0; round < rounds; ++round) {
      elapsed_ = elapsed_ + Duration::seconds(2);
      for (size_t i = 0; i < errors_s.size(); ++i)
        clocks_.observe(NodeId(i + 1), began + elapsed_ + Duration::seconds(errors_s[i]),
                        Time() + elapsed_);
      estimate = clocks_.estimate(members, began - Duration::seconds(3600), Time() + elapsed_);
    }
    return estimate ? (*estimate - (began + elapsed_)).millis() / 1000 : -1;
  }

 private:
  MemberClocks clocks_{Duration::seconds(2)};
  Duration elapsed_;
};

TEST_F(MemberClocksTest, OneClockGivesNoEstimate) {
  EXPECT_EQ(error_after(1, {kDecadeS}), -1);
  EXPECT_EQ(error_after(1, {kDecadeS, 0}), 0);
}

TEST_F(MemberClocksTest, IgnoresOneOfTwoClocksInEitherDirection) {
  for (const int64_t error : std::vector<int64_t>{-kDecadeS, 0, kDecadeS, -30, 30})
    EXPECT_EQ(error_after(5, {error, 0}), 0) << error;
}

TEST_F(MemberClocksTest, KeepsTheReadingsOfSilentMembers) {
  EXPECT_EQ(error_after(1, {-kDecadeS, 0, 0}), 0);
  EXPECT_EQ(error_after(100, {0}), 0);
  EXPECT_EQ(error_after(100, {kDecadeS}), 0);
}

TEST_F(MemberClocksTest, IgnoresStrangersAndLateMessages) {
  EXPECT_EQ(error_after(1, {0, 0, kDecadeS, kDecadeS, kDecadeS}), 0);
  EXPECT_EQ(error_after(1, {0, -20, -20}), 0);
  EXPECT_EQ(error_after(1, {0, 0, 0}), 0);
}

TEST_F(MemberClocksTest, UsesALeavingNodeUntilItMeetsAnotherMember) {
  const WallTime today = WallTime() + Duration::seconds(kTodayS);
  MemberClocks clocks(Duration::seconds(2));
  clocks.observe(NodeId(1), today + Duration::seconds(kDecadeS), Time());
  clocks.observe(NodeId(3), today, Time());
  EXPECT_EQ(clocks.estimate(std::vector{NodeId(1), NodeId(2)}, today, Time()), today);
  EXPECT_FALSE(clocks.estimate(std::vector{NodeId(1)}, today, Time()));
}

TEST_F(MemberClocksTest, CountsACorrectionBeforeTheNextError) {
  EXPECT_EQ(error_after(1, {kDecadeS, 0, 0}), 0);
  EXPECT_EQ(error_after(1, {kDecadeS, kDecadeS, 0}), 0);
  for (int round = 0; round < 5; ++round) EXPECT_EQ(error_after(1, {0, kDecadeS, 0}), 0);
}

TEST_F(MemberClocksTest, FollowsAMajority) {
  EXPECT_EQ(error_after(1, {0, 0, 0}), 0);
  EXPECT_EQ(error_after(4, {0, 600, 600}), 600);
  EXPECT_EQ(error_after(4, {0, -600, -600}), -600);
}

}  // namespace
}  // namespace kahuna::node
