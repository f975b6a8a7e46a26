// The liveness and readiness probes: /livez and /readyz, in the forms of Kubernetes and etcd.
//
//   PR1 liveness depends on no other node, so that a lost majority restarts no process;
//   PR2 gRPC's health service and /readyz use the same checks for readiness.
#pragma once

#include <memory>
#include <string_view>

#include "net/codec/http/exchange.h"

namespace kahuna::node {
class FrontendApi;
struct NodeStatus;
}  // namespace kahuna::node

namespace kahuna::gateway::operators {

bool is_ready(const node::NodeStatus& status);
// The same, for a load balancer. A node that is polled announces its stop.
bool answer_poll(const node::FrontendApi& service, const node::NodeStatus& status);

// /livez, /readyz, or a single check below one of them.
bool is_probe(std::string_view path);
void serve_probe(node::FrontendApi& service, const http::Head& head,
                 const std::shared_ptr<http::Response>& response);

}  // namespace kahuna::gateway::operators
