// The one list of what can be wrong with a node, with advice. `kahuna status`, `kahuna doctor`,
// /readyz, the metrics and the dashboard all show it (docs/reference/conditions.md).
//
//   CND1 a condition makes a node unready only if the node serves nothing, or another one serves
//        better. So a full cluster, or one stopped partition, does not empty a load balancer;
//   CND2 texts name no key or user, since probes need no credentials.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace kahuna::text {
struct Json;
}  // namespace kahuna::text

namespace kahuna::node {

// The checks of /readyz that a condition can fail. The names are etcd's.
inline constexpr std::string_view kLeaderCheck = "linearizable_read", kMemberCheck = "non_learner",
                                  kDamageCheck = "data_corruption", kSpaceCheck = "NOSPACE";

// The facts from which the conditions follow. The defaults describe a healthy node.
struct Health {
  std::string name, address;
  bool is_waiting = false, is_serving = true, is_drained = false;
  bool is_disk_hung = false, is_disk_full = false, is_disk_nearly_full = false;
  uint64_t disk_free_bytes = 0;
  bool reaches_majority = true;   // of the members
  bool majority_has_room = true;  // on their disks, without this node
  bool knew_all_leaders = true;   // at some time since its start
  bool has_ready_peer = true;
  bool has_just_started = false;  // the first elections may be under way
  bool is_stopping = false;
  size_t replicas = 0, leaderless = 0, repairing = 0, stopped = 0, differing = 0;
  size_t behind = 0;                        // replicas that have not caught up since the start
  size_t factor = 0, ignored_replicas = 0;  // --replicas, if it promises more than the factor
  size_t full_quotas = 0;
  bool are_backups_paused = false;
  bool is_tls_optional = false, are_users_drafted = false;
  size_t plain_connections = 0;
  int64_t loop_delay_ms = 0;    // the age of a request for its status that a loop has not answered
  int64_t clock_error_ms = 0;   // this machine's clock minus the members' time of day
  int64_t cluster_lead_ms = 0;  // the latest version minus the members' time of day
  std::vector<std::pair<std::string, std::string>> relays;  // each peer with its relay
  uint64_t held_level = 0;                                  // 0: the level is not held
  std::string refused_copies;                               // of late: names and addresses
  std::string other_cluster;                                // the latest conflict with one
  uint64_t unguarded_cluster = 0;  // its id, if an empty directory would found another one
};

struct HealthCondition {
  std::string name;  // stable, for programs
  std::string text, advice;
  bool is_problem = false;     // otherwise a warning
  bool is_of_cluster = false;  // all nodes report it
  // JSON lacks these two.
  std::string_view failed_check;  // empty: none
  bool stays_ready = false;       // CND1: the check fails only if a probe names it

  bool is_unready() const { return !failed_check.empty() && !stays_ready; }
};

// All conditions, for metrics. Those that do not hold have no text.
std::vector<HealthCondition> evaluate_conditions(const Health& health);
// Those that hold, the gravest first.
std::vector<HealthCondition> conditions_of(const Health& health);
// Of a node's status.
std::vector<HealthCondition> conditions_in(const text::Json& status);
std::string conditions_json(const std::vector<HealthCondition>& conditions);

}  // namespace kahuna::node
