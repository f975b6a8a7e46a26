// The root site of the HTTP port. It routes each request to REST, gRPC or the operators' pages.
#pragma once

#include <memory>

#include "net/codec/http/exchange.h"
#include "runtime/fiber.h"

namespace kahuna::node {
class FrontendApi;
}

namespace kahuna::gateway::http {

// For open_http().
std::unique_ptr<Site> make_root(Host& host, Fibers& fibers, node::FrontendApi& service);

}  // namespace kahuna::gateway::http
