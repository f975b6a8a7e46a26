#include "sim/run/slow_disks.h"

#include <fmt/core.h>

#include <algorithm>

#include "runtime/probe.h"

namespace kahuna::sim {

std::optional<Violation> check_slow_disks(World& world, Cluster& cluster,
                                          const std::vector<size_t>& core, Duration sync,
                                          Duration timeout) {
  constexpr int64_t kSyncsMax = 100;
  const auto leader_of = [&](PartitionId id) {
    return std::ranges::find_if(core, [&](size_t node) {
      const raft::Replica* replica = cluster.nodes.replica(node, id);
      return replica && replica->can_serve();
    });
  };
  const auto throttle_until = [&](TrueTime until) {
    for (const size_t node : core)
      world.disk(cluster.nodes.handle(node)).throttle_until(until, sync);
  };
  std::vector<PartitionId> waiting = cluster.observers.lineage().living();
  const auto victim = leader_of(waiting[world.random("slow-disks").below(waiting.size())]);
  if (victim == core.end()) return std::nullopt;

  SOMETIMES(sim_elects_on_slow_disks);
  const Duration limit = timeout + sync * kSyncsMax;
  const TrueTime end = world.now() + limit;
  throttle_until(end);
  cluster.nodes.crash(*victim, CrashKind::kProcess);
  while (!waiting.empty() && world.now() < end && !world.stopped()) {
    world.run_until(world.now() + sync);
    std::erase_if(waiting, [&](PartitionId id) {
      return leader_of(id) != core.end() || cluster.observers.lineage().life(id).absorbed;
    });
  }
  if (world.stopped()) return std::nullopt;
  if (!waiting.empty())
    return Violation{
        "election",
        fmt::format("partition {} has no leader {} after the crash of {}, with syncs of {}\n{}",
                    waiting.front().value(), to_string(limit), cluster.nodes[*victim].name,
                    to_string(sync), cluster.inspector.describe())};
  throttle_until(TrueTime());
  cluster.nodes.restart(*victim);
  return std::nullopt;
}

}  // namespace kahuna::sim
