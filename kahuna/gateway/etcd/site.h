// Routes the HTTP requests of one etcd port by their path.
#pragma once

#include "kahuna/gateway/etcd/context.h"

namespace kahuna::gateway::etcd {

// The port of a keyspace, without this node's offset. Empty: the port of --etcd, where the user decides.
struct PortBinding {
  std::string keyspace;
  uint16_t port = 0;
};

std::unique_ptr<http::Site> make_site(ServerContext& context, const PortBinding& binding);

}  // namespace kahuna::gateway::etcd
