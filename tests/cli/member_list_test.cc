#include "kahuna/cli/verbs/member_list.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

namespace kahuna::cli {
namespace {

// Node 3 replaces node 1 under the name "a".
class MemberStates : public ::testing::Test {
 protected:
  static constexpr std::string_view kBefore =
      R"({"name":"a","node":"1","state":"voter"},{"name":"b","node":"2","state":"voter"})";
  static constexpr std::string_view kAfter =
      R"({"name":"a","node":"1","state":"removed"},{"name":"b","node":"2","state":"voter"},)"
      R"({"name":"a","node":"3","state":"voter"})";
  static constexpr std::string_view kDone = R"("role":"leader","term":2,"voters":["a","b"])";
  static constexpr std::string_view kJoint =
      R"("role":"leader","voters":["a","b"],"leaving":["1","b"])";

  static Json status(std::string_view replica, std::string_view members = kAfter, int all = 1) {
    return *parse_json(
        fmt::format(R"({{"cluster_partitions":{},"members":[{}],"partitions":[{{"id":0,{}}}]}})",
                    all, members, replica));
  }
  static std::string states(const std::vector<Json>& statuses) {
    std::string all;
    for (const MemberList::Member& member : list_members(statuses).members)
      all += (all.empty() ? "" : " ") + member.state();
    return all;
  }
};

TEST_F(MemberStates, AChangeLastsThroughItsJointConfiguration) {
  EXPECT_EQ(states({status(R"("role":"leader","voters":["1","b"],"coming":["a"])")}),
            "leaving member joining");
  EXPECT_EQ(states({status(kJoint)}), "leaving member joining");
  EXPECT_EQ(states({status(kDone)}), "removed member member");
}

TEST_F(MemberStates, APartitionWithoutALeaderCounts) {
  EXPECT_EQ(states({status(R"("voters":["1","b"])")}), "leaving member unknown");
  EXPECT_EQ(states({status(R"("voters":["a","b"])")}), "removed member member");
}

TEST_F(MemberStates, APartitionWithoutAReportConfirmsNothing) {
  EXPECT_EQ(states({status(kDone, kAfter, 2)}), "unknown unknown unknown");
}

TEST_F(MemberStates, APartitionNeedNotWantEveryMember) {
  EXPECT_EQ(states({status(R"("role":"leader","voters":["b"])")}), "removed member member");
}

TEST_F(MemberStates, ADeposedLeaderDoesNotCount) {
  EXPECT_EQ(states({status(kJoint), status(kDone), status(kJoint)}), "removed member member");
}

TEST_F(MemberStates, AnOutdatedNodeMeansTheEarlierHolderOfAName) {
  EXPECT_EQ(states({status(kDone, kBefore), status(R"("voters":[])")}), "leaving member joining");
}

}  // namespace
}  // namespace kahuna::cli
