// Renders the metrics of a node for /metrics.
#pragma once

#include <string>

namespace kahuna::node {
struct NodeStatus;
class Meter;
}  // namespace kahuna::node
#include "runtime/memory_budget.h"

namespace kahuna::gateway::operators {

class Exposition;

std::string metrics_of(const node::NodeStatus& status, const MemoryBudget& budget);
// Without `shows_names`, each metric has the sum of all users.
void add_limited_users(Exposition& out, const node::NodeStatus& status, bool shows_names);

}  // namespace kahuna::gateway::operators
