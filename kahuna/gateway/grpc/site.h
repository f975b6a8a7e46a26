// The gRPC site. It serves the services of Kahuna for .NET to clients in any language.
//
//   GS1 the path, /Service/Method, selects the method, and each request runs in its own fiber;
//   GS2 the failure of a request goes into its reply, and never ends a stream that others share;
//   GS3 every unary call ends by its own deadline, or by a default one. Streams have no default.
#pragma once

#include <memory>

#include "kahuna/gateway/compat/operations.h"
#include "net/codec/http/exchange.h"

namespace kahuna::gateway::grpc {

// All that is referred to outlives the site.
std::unique_ptr<http::Site> make_site(Host& host, Fibers& fibers,
                                      std::shared_ptr<compat::Operations> operations,
                                      node::FrontendApi& service);

}  // namespace kahuna::gateway::grpc
