// Renders the metrics of a node for /metrics.
#pragma once

#include <string>

namespace kahuna::node {
struct NodeStatus;
class Meter;
}  // namespace kahuna::node
#include "runtime/memory_budget.h"

namespace kahuna::gateway::operators {

std::string metrics_of(const node::NodeStatus& status, const MemoryBudget& budget);

}  // namespace kahuna::gateway::operators
