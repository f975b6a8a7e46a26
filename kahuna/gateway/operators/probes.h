// Whether a node is alive and ready: /livez and /readyz in the forms of Kubernetes and etcd.
//
//   P1 liveness depends on no other node, so that a lost majority restarts nobody;
//   P2 gRPC's health service and /readyz judge readiness by the same checks.
#pragma once

#include <memory>
#include <string_view>

#include "net/codec/http/exchange.h"

namespace kahuna::node {
class Service;
struct NodeStatus;
}  // namespace kahuna::node

namespace kahuna::gateway::operators {

bool is_ready(const node::NodeStatus& status);

// /livez, /readyz, or a single check below one of them.
bool is_probe(std::string_view path);
void serve_probe(node::Service& service, const http::Head& head,
                 const std::shared_ptr<http::Response>& response);

}  // namespace kahuna::gateway::operators
