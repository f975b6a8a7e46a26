#include "sim/cluster/nodes/upgrades.h"

#include "kahuna/node/cluster/registry.h"
#include "runtime/probe.h"

namespace kahuna::sim {

void Upgrades::finish_upgrade() {
  for (const size_t node : nodes_.all()) {
    if (!is_upgraded_ || !is_older_[node] || !nodes_.up(node)) continue;
    nodes_.crash(node, CrashKind::kProcess);
    nodes_.restart(node);
  }
}

bool Upgrades::downgrade() {
  if (!is_hold_recorded_) return false;
  SOMETIMES(sim_upgrade_is_taken_back);
  is_upgraded_ = false;
  is_downgraded_ = true;
  return true;
}

void Upgrades::release_level() {
  is_released_ = true;
  clients_.ask("level release", [] { return true; }, [] {});
}

void Upgrades::check_level(const raft::Entry& entry) {
  if (!options_.holds_level || is_released_ || entry.kind != raft::EntryKind::kCommand) return;
  const auto command = partition::decode(entry.payload.view());
  if (!command || command->key != node::kLevelKey) return;
  if (!command->value.ends_with(" held"))
    return run_.report("level", "the held level has become " + command->value);
  is_hold_recorded_ = true;
}

}  // namespace kahuna::sim
