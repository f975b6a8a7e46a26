// The paths of one port of the door.
#pragma once

#include "kahuna/gateway/etcd/context.h"

namespace kahuna::gateway::etcd {

// The port of a keyspace, without this node's offset. Empty: the port of --etcd, where the user decides.
struct Entrance {
  std::string keyspace;
  uint16_t port = 0;
};

std::unique_ptr<http::Site> make_site(House& house, const Entrance& entrance);

}  // namespace kahuna::gateway::etcd
