// An operator who holds the cluster's level, takes the upgrade back, and releases the level.
#include "kahuna/node/cluster/registry.h"
#include "runtime/probe.h"
#include "sim/cluster/cluster.h"

namespace kahuna::sim {

void Cluster::check_level(const raft::Entry& entry) {
  if (!options_.holds_level || is_released_ || entry.kind != raft::EntryKind::kCommand) return;
  const auto command = partition::decode(entry.payload.view());
  if (!command || command->key != node::kLevelKey) return;
  if (!command->value.ends_with(" held"))
    return report("level", "the held level has become " + command->value);
  is_hold_recorded_ = true;
}

bool Cluster::downgrade() {
  if (!is_hold_recorded_) return false;
  SOMETIMES(sim_upgrade_is_taken_back);
  is_upgraded_ = false;
  is_downgraded_ = true;
  return true;
}

void Cluster::release_level() {
  is_released_ = true;
  ask("level release", [] { return true; }, [] {});
}

}  // namespace kahuna::sim
