// Serves the requests of an import that follows a Redis (kahuna/follow/protocol.h). Each loop has one.
#pragma once

#include <string>

#include "kahuna/follow/protocol.h"
#include "kahuna/gateway/redis/cluster/unit.h"
#include "kahuna/node/api/handlers.h"
#include "runtime/fiber.h"
#include "runtime/memory_budget.h"
#include "runtime/timer.h"

namespace kahuna::gateway::redis {

class FollowServer {
 public:
  FollowServer(ServerContext& context, Clock& clock) : context_(context), upload_timer_(clock) {}

  // Of node::kRedisFollowRequest.
  void serve(node::Call&& call);

 private:
  struct Upload {
    uint64_t id = 0;
    std::string bytes = {};
    MemoryCharge charge = {};
  };

  Result<follow::Response> respond(Suspend s, const follow::Request& request, std::string value);
  // False: the earlier parts are not here.
  Result<bool> add_part(const follow::Request& request, std::string_view part);

  ServerContext& context_;
  std::optional<Upload> upload_;  // the latest one
  Timer upload_timer_;
};

}  // namespace kahuna::gateway::redis
