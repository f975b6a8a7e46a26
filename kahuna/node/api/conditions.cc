#include "kahuna/node/api/conditions.h"

#include <cstdlib>

#include "kahuna/placement/survey.h"
#include "kahuna/text/json.h"
#include "kahuna/text/writer.h"

namespace kahuna::node {
namespace {

constexpr int64_t kClockErrorMsMax = 2'000, kClusterLeadMsMax = 60'000, kLoopDelayMsMax = 5'000;

std::string with_unit(uint64_t count, const std::string& unit) {
  return std::to_string(count) + " " + unit + (count == 1 ? "" : "s");
}

std::string rough_time(int64_t ms) {
  const auto seconds = static_cast<uint64_t>(std::abs(ms) + 500) / 1000;
  for (const auto& [length, unit] :
       {std::pair(31'536'000U, "year"), {86'400U, "day"}, {3'600U, "hour"}, {60U, "minute"}})
    if (seconds >= 2 * length) return with_unit((seconds + length / 2) / length, unit);
  return with_unit(seconds, "second");
}

struct ConditionList {
  void add(bool holds, HealthCondition condition) {
    if (!holds) condition.text.clear();
    all.push_back(std::move(condition));
  }
  std::vector<HealthCondition> all;
};

void add_start_conditions(const Health& health, ConditionList& list) {
  list.add(health.is_waiting,
           {.name = "waiting",
            .text = "waits to join a cluster: kahuna members add " + health.address,
            .advice = "run that command at a member",
            .is_problem = true,
            .failed_check = kMemberCheck});
  list.add(!health.is_serving,
           {.name = "starting",
            .text = "is still starting, or its cluster is being founded",
            .advice = "its log names the reason as event=waiting or event=cut-off",
            .is_problem = true,
            .failed_check = kLeaderCheck});
  list.add(health.is_stopping, {.name = "stopping",
                                .text = "is stopping",
                                .advice = "send clients to the other nodes",
                                .failed_check = kLeaderCheck});
  list.add(health.behind > 0,
           {.name = "catching_up",
            .text = "is catching up in " + with_unit(health.behind, "partition"),
            .advice = "stop no other node until 'kahuna members can-stop NAME' succeeds",
            .failed_check = kLeaderCheck,
            .stays_ready = !health.has_ready_peer});
}

void add_disk_conditions(const Health& health, ConditionList& list) {
  list.add(health.is_disk_hung,
           {.name = "disk_hung",
            .text = "disk hung: this node counts for no quorum",
            .advice = "stop no other node, and repair the disk or replace this node",
            .is_problem = true,
            .failed_check = kLeaderCheck});
  const std::string make_room =
      "enlarge the disk, remove other files, or delete keys, whose room returns after the "
      "retention and after the end of 'kahuna holds' (docs/guides/disk-space.md)";
  list.add(health.is_disk_full,
           {.name = "disk_full",
            .text = "disk full: the " + placement::bytes_text(health.disk_free_bytes) +
                    " left are reserved for deletions",
            .advice = make_room,
            .is_problem = true,
            .failed_check = kSpaceCheck,
            .stays_ready = !health.majority_has_room});
  list.add(health.is_disk_nearly_full && !health.is_disk_full,
           {.name = "disk_nearly_full",
            .text = "disk nearly full: " + placement::bytes_text(health.disk_free_bytes) + " free",
            .advice = make_room});
}

void add_replica_conditions(const Health& health, ConditionList& list) {
  list.add(health.stopped > 0, {.name = "partitions_stopped",
                                .text = with_unit(health.stopped, "partition") +
                                        (health.stopped == 1 ? " has" : " have") +
                                        " stopped: the running nodes have lost required data",
                                .advice = "see docs/guides/repair.md, and start all nodes",
                                .is_problem = true,
                                .failed_check = kDamageCheck,
                                .stays_ready = health.stopped < health.replicas});
  list.add(health.repairing > 0,
           {.name = "repairing",
            .text = "repairing the logs of " + with_unit(health.repairing, "partition"),
            .advice = "start all nodes, and see docs/guides/repair.md",
            .is_problem = true});
  list.add(
      health.differing > 0,
      {.name = "replicas_differ",
       .text =
           "the last scrub found different replicas in " + with_unit(health.differing, "partition"),
       .advice = "'kahuna scrub' names the nodes; see docs/guides/repair.md#replicas-that-differ",
       .is_problem = true});
  const bool is_isolated = !health.reaches_majority || health.leaderless == health.replicas;
  const bool is_last_resort = !health.has_ready_peer && !health.has_just_started;
  list.add(health.leaderless > 0,
           {.name = "leaderless",
            .text = with_unit(health.leaderless, "partition") + " without a leader",
            .advice = "if this lasts, start the nodes that are down and check the network",
            .failed_check = kLeaderCheck,
            .stays_ready = !is_isolated && (health.knew_all_leaders || is_last_resort)});
  const bool is_stuck = health.loop_delay_ms > kLoopDelayMsMax;
  list.add(health.loop_delay_ms > 0,
           {.name = "loop_late",
            .text = "an event loop has not answered for " + rough_time(health.loop_delay_ms),
            .advice = "look for swapping and busy processors, and restart the node if this lasts",
            .is_problem = is_stuck,
            .failed_check = kLeaderCheck,
            .stays_ready = !is_stuck && health.knew_all_leaders});
}

void add_clock_conditions(const Health& health, ConditionList& list) {
  list.add(std::abs(health.clock_error_ms) > kClockErrorMsMax,
           {.name = "clock_wrong",
            .text = "clock is " + rough_time(health.clock_error_ms) +
                    (health.clock_error_ms > 0 ? " ahead of" : " behind") + " the other members",
            .advice = "synchronize the machines' clocks before another one goes wrong"});
  list.add(health.cluster_lead_ms > kClusterLeadMsMax,
           {.name = "cluster_clock_ahead",
            .text = "the cluster's clock is " + rough_time(health.cluster_lead_ms) +
                    " ahead of its machines",
            .advice = "if their clocks are right, wait ten times as long, or take a backup and run "
                      "'kahuna restore --reset-clock' (docs/guides/disaster-recovery.md)",
            .is_of_cluster = true});
}

void add_security_conditions(const Health& health, ConditionList& list) {
  list.add(health.is_tls_optional,
           {.name = "tls_optional",
            .text = "TLS is optional, so any client can claim to be a node (" +
                    with_unit(health.plain_connections, "plain connection") + ")",
            .advice = "give all nodes and clients TLS, then run 'kahuna tls require'"});
  list.add(health.are_users_drafted,
           {.name = "users_not_enforced",
            .text = "users or roles exist, but every client still has all rights",
            .advice = "check 'kahuna user list', then restart the nodes with --root-password-file",
            .is_of_cluster = true});
}

void add_other_conditions(const Health& health, ConditionList& list) {
  list.add(!health.other_cluster.empty(),
           {.name = "other_cluster",
            .text = health.other_cluster,
            .advice = "clients may reach both clusters: stop the nodes of the wrong one, and keep "
                      "their directories (docs/guides/members.md#two-clusters)",
            .is_problem = true});
  list.add(health.unguarded_cluster != 0,
           {.name = "would_found_again",
            .text = "this node would found a second cluster if it lost its volume",
            .advice = "start it with --cluster-id " + std::to_string(health.unguarded_cluster) +
                      ", or with --join and the addresses of the other members"});
  list.add(health.full_quotas > 0,
           {.name = "quota_full",
            .text = with_unit(health.full_quotas, "quota") + " full: writes there are refused",
            .advice = "run 'kahuna quota list', then delete keys or raise the quota",
            .is_of_cluster = true});
  list.add(health.are_backups_paused,
           {.name = "backups_paused",
            .text = "the restore has paused the schedule of backups",
            .advice = "run 'kahuna backup schedule resume', or 'kahuna backup schedule off'",
            .is_of_cluster = true});
  std::string relayed;
  for (const auto& [peer, relay] : health.relays)
    relayed += (relayed.empty() ? "reaches " : ", and ") + peer + " only through " + relay;
  list.add(!relayed.empty(), {.name = "link_cut",
                              .text = relayed,
                              .advice = "check firewalls and the network between the nodes"});
  list.add(!health.refused_copies.empty(),
           {.name = "copy_refused",
            .text = "refused an earlier copy of " + health.refused_copies,
            .advice = "if that member serves, stop the clone that claims its name; otherwise it "
                      "was rolled back: replace it (docs/guides/repair.md)"});
  list.add(health.held_level > 0,
           {.name = "level_held",
            .text = "the level is held at " + std::to_string(health.held_level),
            .advice = "'kahuna level release' makes an upgrade final",
            .is_of_cluster = true});
  const std::string wanted = std::to_string(health.ignored_replicas);
  list.add(health.ignored_replicas > 0,
           {.name = "replicas_ignored",
            .text = "--replicas has no effect after the founding: the replication factor is " +
                    std::to_string(health.factor),
            .advice = "run 'kahuna partitions replicas " + wanted + "', or change the flag"});
  list.add(health.is_drained, {.name = "drained",
                               .text = "drained: takes no replicas",
                               .advice = "'kahuna drain " + health.name + " --undo' ends that"});
}

}  // namespace

std::vector<HealthCondition> evaluate_conditions(const Health& health) {
  ConditionList list;
  add_start_conditions(health, list);
  add_disk_conditions(health, list);
  add_replica_conditions(health, list);
  add_clock_conditions(health, list);
  add_security_conditions(health, list);
  add_other_conditions(health, list);
  return std::move(list.all);
}

std::vector<HealthCondition> conditions_of(const Health& health) {
  std::vector<HealthCondition> all = evaluate_conditions(health);
  std::erase_if(all, [](const HealthCondition& each) { return each.text.empty(); });
  return all;
}

std::vector<HealthCondition> conditions_in(const text::Json& status) {
  std::vector<HealthCondition> all;
  for (const text::Json& each : status["conditions"].items)
    all.push_back({each["condition"].text, each["text"].text, each["advice"].text,
                   each["severity"].text == "problem", each["scope"].text == "cluster"});
  return all;
}

std::string conditions_json(const std::vector<HealthCondition>& conditions) {
  std::vector<std::string> all;
  for (const HealthCondition& each : conditions) {
    text::Object out;
    out.text("condition", each.name).text("severity", each.is_problem ? "problem" : "warning");
    out.text("scope", each.is_of_cluster ? "cluster" : "node");
    all.push_back(out.text("text", each.text).text("advice", each.advice).take());
  }
  return text::list_of(all);
}

}  // namespace kahuna::node
