#include "sim/cluster/injectors/growth.h"

#include <algorithm>

#include "runtime/probe.h"

namespace kahuna::sim {

void Growth::fit(size_t node, node::Options& options) {
  options.guards_growth = is_guarded_;
  if (!is_guarded_ || node != 0) return;
  // A clone gets these options too, while the running node still lacks the id.
  if (!named_ && !nodes_[0].node) named_ = options.cluster;
  if (named_) options.cluster = named_;
}

void Growth::poll() {
  if (named_) return;
  world_.call_at(world_.now() + Duration::millis(200), [this] { poll(); });
  const raft::Replica* meta = nodes_.replica(0, PartitionId(0));
  if (!meta) return;
  if (meta->configuration().voters.size() > 1)
    return run_.report("clone", "a cluster has grown, and its first node would found another one");
  const bool is_wanted = std::ranges::any_of(
      nodes_.all(), [this](size_t node) { return node > 0 && !members_[node].vacant; });
  if (!is_wanted || !random_.chance(1, run_.is_calm() ? 3 : 10)) return;
  SOMETIMES(sim_founder_gets_its_cluster_id);
  named_ = nodes_[0].node->cluster();
  nodes_.crash(0, CrashKind::kProcess);
  nodes_.restart(0);
}

}  // namespace kahuna::sim
