// The gRPC services of the first Kahuna, for its clients and for those of every gRPC language.
//
//   R1 calls are told apart by their path, /Service/Method, and answered by one fiber a request;
//   R2 a failure of one request is in its reply, and never ends a stream with others in it;
//   R3 every call ends: by its own deadline, or by ours when it has none. Streams have none.
#pragma once

#include <memory>

#include "kahuna/gateway/compat/operations.h"
#include "net/codec/http/exchange.h"

namespace kahuna::gateway::grpc {

// All that is referred to outlives the site.
std::unique_ptr<http::Site> make_site(Host& host, Fibers& fibers,
                                      std::shared_ptr<compat::Operations> operations,
                                      node::Service& service);

}  // namespace kahuna::gateway::grpc
