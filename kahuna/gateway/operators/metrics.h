// The figures of a node, for /metrics.
#pragma once

#include <string>

namespace kahuna::node {
struct NodeStatus;
class Meter;
}  // namespace kahuna::node

namespace kahuna::gateway::operators {

std::string metrics_of(const node::NodeStatus& status, const node::Meter& meter);

}  // namespace kahuna::gateway::operators
