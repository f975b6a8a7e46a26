// Checks that a whole, healed cluster follows its policy for leaders.
//
// A cluster that spreads its leaders has no gathering node. In any other, the gathering node comes
// to lead every partition in which it votes, unless the cluster reports a pressure.
#pragma once

#include <cstddef>
#include <optional>
#include <vector>

#include "sim/cluster/cluster.h"
#include "sim/world/world.h"

namespace kahuna::sim {

// `core` has all members.
std::optional<Violation> check_leader_policy(World& world, Cluster& cluster,
                                             const WorkloadState& workload,
                                             const placement::Policy& policy,
                                             const std::vector<size_t>& core);

}  // namespace kahuna::sim
