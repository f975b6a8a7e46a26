// Replaces the cluster by a restored one on the same machines.
#include "sim/cluster/cluster.h"

namespace kahuna::sim {

bool Cluster::refound(const std::vector<size_t>& founders, const std::function<bool()>& write) {
  for (size_t node = 0; node < slots_.size(); ++node) {
    crash(node, CrashKind::kProcess);
    slots_[node].frozen = true;
  }
  restored_.clear();
  for (const size_t node : founders) {
    Slot& slot = slots_[node];
    empty_directory(node);
    restored_.push_back({slot.name, slot.address});
    slot.frozen = slot.lost = slot.forgot = slot.damaged = slot.engine_damaged = false;
  }
  if (!write()) return false;
  for (const size_t node : founders) restart(node);
  return true;
}

node::OpenEngine Cluster::engine_of(size_t node) {
  slots_[node].files = std::make_unique<SimSyncFileSystem>(world_, slots_[node].handle);
  return node_options(node).open_engine;
}

}  // namespace kahuna::sim
