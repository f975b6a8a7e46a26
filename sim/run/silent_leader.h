// Freezes a leader of a healed cluster, and checks that its requests go on at its successor.
//
// Two reads wait for the frozen node: one on the client's own connection, and one that another node
// has forwarded. Later reads through the other nodes must not keep overtaking them. So the bound
// adapts to the run's network and disks.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "sim/cluster/cluster.h"

namespace kahuna::sim {

// The leader of `key` is among `core`, and runs again afterwards.
std::optional<Violation> check_silent_leader(World& world, Cluster& cluster,
                                             const WorkloadState& workload,
                                             std::vector<size_t> core, const std::string& key);

}  // namespace kahuna::sim
