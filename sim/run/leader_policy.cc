#include "sim/run/leader_policy.h"

#include <fmt/core.h>

#include <algorithm>
#include <string_view>

#include "runtime/probe.h"

namespace kahuna::sim {
namespace {

// After a slow disk, a failed hand-over or a move-leader the placer pauses for longer than this check waits.
bool has_long_pauses() {
  for (const ProbeSite* site = first_probe_site(); site != nullptr; site = site->next) {
    const std::string_view name = site->name;
    if (site->hits.load() > 0 &&
        (name == "node_gives_way_for_its_disk" || name == "placer_fails_to_move_a_leader" ||
         name == "sim_model_pins_a_leader"))
      return true;
  }
  return false;
}

bool leads_its_partitions(Cluster& cluster, size_t node) {
  return std::ranges::all_of(cluster.observers.lineage().living(), [&](PartitionId id) {
    const auto& voters = cluster.observers.lineage().life(id).members.voters;
    const raft::Replica* replica = cluster.nodes.replica(node, id);
    return std::ranges::count(voters, cluster.nodes[node].id, &ReplicaId::node) == 0 ||
           (replica != nullptr && replica->role() == raft::Role::kLeader);
  });
}

bool is_gathered_or_excused(Cluster& cluster, const std::vector<size_t>& core) {
  const placement::Leaders leaders = cluster.nodes.leader_policy(core.front());
  if (leaders.pressure != placement::Pressure::kNone || has_long_pauses()) return true;
  return leaders.node && std::ranges::any_of(core, [&](size_t node) {
           return cluster.nodes[node].id == leaders.node && leads_its_partitions(cluster, node);
         });
}

}  // namespace

std::optional<Violation> check_leader_policy(World& world, Cluster& cluster,
                                             const WorkloadState& workload,
                                             const placement::Policy& policy,
                                             const std::vector<size_t>& core) {
  constexpr size_t kPartitionsMovedMax = 128;  // more may stay quiet where they are
  constexpr int64_t kPacesMax = 150;
  if (!policy.balances || cluster.nodes.state(core.front(), PartitionId(0)) == nullptr)
    return std::nullopt;
  const placement::Leaders leaders = cluster.nodes.leader_policy(core.front());
  if (!leaders.together && leaders.node)
    return Violation{"leaders", "a cluster that spreads its leaders has a gathering node"};
  if (leaders.together != policy.gathers)
    return Violation{"leaders", "the cluster has lost the policy of its founding"};
  if (!leaders.together || workload.workload.limits.evicts_ephemeral_keys ||
      cluster.observers.lineage().living().size() > kPartitionsMovedMax)
    return std::nullopt;

  SOMETIMES(sim_awaits_gathered_leaders);
  const Duration limit = policy.pace * kPacesMax + Duration::seconds(20);
  const TrueTime end = world.now() + limit;
  while (!world.stopped() && !cluster.run.stuck() && !is_gathered_or_excused(cluster, core)) {
    if (world.now() >= end)
      return Violation{"leaders", fmt::format("leaders did not gather within {}\n{}",
                                              to_string(limit), cluster.inspector.describe())};
    world.run_until(world.now() + policy.pace);
  }
  return std::nullopt;
}

}  // namespace kahuna::sim
