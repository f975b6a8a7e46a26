// How commands of Redis clients ask the cluster, and what its errors are called there.
//
//   E1 an error that clients answer by sending the command again (CLUSTERDOWN, TRYAGAIN, LOADING) says that nothing
//      was done; a command whose outcome is unknown ends with "ERR outcome unknown".
//
// Lives on the home loop, as long as the port.
#pragma once

#include "kahuna/gateway/redis/key_locks.h"
#include "kahuna/gateway/redis/limits.h"
#include "kahuna/gateway/redis/reply.h"
#include "kahuna/gateway/server/requests.h"

namespace kahuna::gateway::redis {

// Of a command with that reply.
node::Ending ending_of(const Reply& reply);

class Cluster : public Requests {
 public:
  Cluster(Host& its_host, Fibers& its_fibers, node::Service& its_service)
      : Requests(its_host, its_fibers, its_service, "redis", kRequestTimeout) {}

  KeyLocks key_locks;
};

Reply reply_of(const Error& error);

}  // namespace kahuna::gateway::redis
