// grpc.health.v1.Health. The service "liveness" is SERVING while the process answers. The empty
// name, "readiness" and the names of the port's services are SERVING while the node is ready.
#pragma once

#include <functional>
#include <memory>
#include <string_view>

#include "net/codec/grpc/call.h"

namespace kahuna::node {
class FrontendApi;
}

namespace kahuna::gateway::grpc {

// Whether the path is that of Check or Watch.
bool is_health_call(std::string_view path);

// `has_service`: whether the port has a service of that name.
std::shared_ptr<Handler> handle_health(Clock& clock, node::FrontendApi& service,
                                       std::shared_ptr<Responder> responder, std::string_view path,
                                       std::function<bool(std::string_view)> has_service);

}  // namespace kahuna::gateway::grpc
