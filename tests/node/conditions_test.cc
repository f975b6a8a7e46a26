#include "kahuna/node/api/conditions.h"

#include <gtest/gtest.h>

#include "kahuna/text/json.h"

namespace kahuna::node {
namespace {

// The names, each with "!" if it makes the node unready.
std::string condition_names(const Health& health) {
  std::string names;
  for (const HealthCondition& each : conditions_of(health))
    names += (names.empty() ? "" : " ") + each.name + (each.is_unready() ? "!" : "");
  return names;
}

TEST(HealthConditions, AHealthyNodeHasNoneAndEachHasAdvice) {
  EXPECT_EQ(condition_names({.clock_error_ms = -1000, .cluster_lead_ms = 3000}), "");
  for (const HealthCondition& each : evaluate_conditions({}))
    EXPECT_NE(each.advice, "") << each.name;
}

TEST(HealthConditions, AFaultOfOneNodeTakesItOutOfABalancer) {
  EXPECT_EQ(condition_names({.is_disk_hung = true}), "disk_hung!");
  EXPECT_EQ(condition_names({.is_disk_full = true, .is_disk_nearly_full = true}), "disk_full!");
  EXPECT_EQ(condition_names({.reaches_majority = false, .replicas = 3, .leaderless = 1}),
            "leaderless!");
  EXPECT_EQ(condition_names({.knew_all_leaders = false, .replicas = 3, .leaderless = 1}),
            "leaderless!");
  EXPECT_EQ(condition_names({.loop_delay_ms = 6000}), "loop_late!");
}

TEST(HealthConditions, AFaultOfTheClusterLeavesItsNodesReady) {
  EXPECT_EQ(condition_names({.is_disk_full = true, .majority_has_room = false}), "disk_full");
  EXPECT_EQ(condition_names({.replicas = 3, .leaderless = 1, .stopped = 1}),
            "partitions_stopped leaderless");
  EXPECT_EQ(condition_names({.full_quotas = 1, .cluster_lead_ms = 100'000}),
            "cluster_clock_ahead quota_full");
}

TEST(HealthConditions, AWarningLeavesTheNodeReady) {
  EXPECT_EQ(condition_names(
                {.is_disk_nearly_full = true, .loop_delay_ms = 1000, .clock_error_ms = -5000}),
            "disk_nearly_full loop_late clock_wrong");
}

TEST(HealthConditions, AreReadFromAStatus) {
  const std::string listed = conditions_json(conditions_of({.is_disk_full = true}));
  const std::string status = R"({"conditions":)" + listed + "}";
  EXPECT_EQ(conditions_json(conditions_in(*text::parse_json(status))), listed);
}

TEST(HealthConditions, ANodeThatCatchesUpIsReadyOnlyAsTheLastResort) {
  EXPECT_EQ(condition_names({.replicas = 3, .behind = 1}), "catching_up!");
  EXPECT_EQ(condition_names({.has_ready_peer = false, .replicas = 3, .behind = 1}), "catching_up");
  EXPECT_EQ(
      condition_names(
          {.knew_all_leaders = false, .has_ready_peer = false, .replicas = 3, .leaderless = 1}),
      "leaderless");
  EXPECT_EQ(condition_names({.has_ready_peer = false, .is_stopping = true}), "stopping!");
}

}  // namespace
}  // namespace kahuna::node
