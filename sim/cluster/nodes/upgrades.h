// An operator who upgrades the program, holds the cluster's level, and may take the upgrade back.
#pragma once

#include "sim/cluster/nodes/clients.h"
#include "sim/cluster/nodes/nodes.h"

namespace kahuna::sim {

class Upgrades {
 public:
  Upgrades(const ClusterOptions& options, RunState& run, Nodes& nodes, Clients& clients)
      : options_(options), run_(run), nodes_(nodes), clients_(clients) {}

  // Every later start is of the current program.
  void upgrade() { is_upgraded_ = true; }
  // After upgrade(): kills and starts the nodes that still run an older one.
  void finish_upgrade();
  // Every later start is of the older program, until upgrade(). False: no hold is on record.
  bool downgrade();
  void release_level();
  void check_level(const raft::Entry& entry);  // of meta
  // A cluster that was founded by newer programs takes in no older one.
  void choose_program(size_t node, bool joins) {
    is_older_[node] = !is_upgraded_ && !joins &&
                      (is_downgraded_ || nodes_[node].starts <= options_.older_programs);
  }
  bool is_older(size_t node) const { return is_older_[node]; }

 private:
  const ClusterOptions& options_;
  RunState& run_;
  Nodes& nodes_;
  Clients& clients_;
  std::vector<bool> is_older_ = std::vector<bool>(options_.nodes);
  bool is_upgraded_ = false, is_downgraded_ = false;
  bool is_hold_recorded_ = false, is_released_ = false;
};

}  // namespace kahuna::sim
