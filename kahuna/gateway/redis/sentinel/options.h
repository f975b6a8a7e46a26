// The settings of a node as a Redis Sentinel.
#pragma once

#include <string>

#include "runtime/host.h"

namespace kahuna::gateway::redis {

struct SentinelOptions {
  std::string name = "mymaster";
  Address advertise;  // of the Redis port; the listener fills in an empty host and port 0
  Address own_advertise =
      {};  // of the port that is only a Sentinel, likewise; no host: it has none
};

}  // namespace kahuna::gateway::redis
