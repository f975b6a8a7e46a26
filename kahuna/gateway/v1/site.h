// Serves kahuna.v1 on the HTTP port of one loop. The content type selects gRPC, or the Connect
// protocol with JSON or protobuf (https://connectrpc.com/docs/protocol). Each call runs in a fiber.
#pragma once

#include <memory>
#include <string_view>

#include "net/codec/http/exchange.h"
#include "runtime/fiber.h"

namespace kahuna::node {
class FrontendApi;
}

namespace kahuna::gateway::v1 {

inline constexpr std::string_view kPathPrefix = "/kahuna.v1.";

// All outlive the site.
std::unique_ptr<http::Site> make_site(Host& host, Fibers& fibers, node::FrontendApi& service);

}  // namespace kahuna::gateway::v1
