// The frontend for Kahuna's own protocol.
//
//   NA1 the service gets the requests of a connection in order. Responses leave in any order, each
//       with the id that the client chose;
//   NA2 a malformed request, or one that falsely claims to come from a node, ends the connection;
//   NA3 a client that does not read its responses is disconnected;
//   NA4 a client that closes its sending side still gets a response to each request. It waits for
//       no lock, because it may be gone.
#pragma once

#include "kahuna/node/api/frontend.h"

namespace kahuna::gateway {

// For node::Options::open_door.
std::unique_ptr<node::NativeFrontend> open_native(Host& host, Fibers& fibers,
                                                  node::FrontendApi& service);

}  // namespace kahuna::gateway
