// Slows every disk of a healed cluster, crashes a leader, and checks that the elections end.
//
// A run fits its election timeouts to its ordinary disks, but not to these.
#pragma once

#include <optional>
#include <vector>

#include "sim/cluster/cluster.h"

namespace kahuna::sim {

// Each partition must get a leader that commits, within `timeout` and a fixed number of syncs.
// Afterwards the disks are fast, and the crashed node starts again.
std::optional<Violation> check_slow_disks(World& world, Cluster& cluster,
                                          const std::vector<size_t>& core, Duration sync,
                                          Duration timeout);

}  // namespace kahuna::sim
