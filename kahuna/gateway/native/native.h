// The front door for Kahuna's own protocol.
//
//   N1 the requests of a connection are handed to the service in order, and answered in any order,
//      each with the id that the client gave it;
//   N2 a request that is not understood, or claims to come from a node and does not, ends the
//      connection;
//   N3 a client that does not take its answers loses its connection;
//   N4 a client that closes its sending side gets an answer to each request. It waits for no lock,
//      because it may be gone.
#pragma once

#include "kahuna/node/api/door.h"

namespace kahuna::gateway {

// For node::Options::open_door.
std::unique_ptr<node::Door> open_native(Host& host, Fibers& fibers, node::Service& service);

}  // namespace kahuna::gateway
