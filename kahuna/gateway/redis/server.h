// The Redis frontend, for RESP2 and RESP3. Any node takes any command.
#pragma once

#include "kahuna/gateway/redis/protocol/limits.h"
#include "kahuna/gateway/redis/sentinel/options.h"
#include "kahuna/node/api/frontend.h"
#include "net/codec/http/limits.h"
#include "runtime/host.h"

namespace kahuna::gateway::redis {

struct PortState;

// The ports of one node, for node::Options::fronts. Of the limits, those of a request's body count for
// a command. Idle connections are closed only when others need the room.
class RedisPorts {
 public:
  // A command waits for a leader for `leader_timeout`. Scripts, cursors and long replies take up to
  // `cache_bytes` each.
  RedisPorts(SentinelOptions sentinel, Duration leader_timeout, size_t cache_bytes);

  node::OpenFrontend redis(Address listen, http::Limits limits) const {
    return open(std::move(listen), std::move(limits), false);
  }
  // The port that is only a Sentinel. It opens after the other one.
  node::OpenFrontend sentinel(Address listen, http::Limits limits) const {
    return open(std::move(listen), std::move(limits), true);
  }

 private:
  node::OpenFrontend open(Address listen, http::Limits limits, bool is_sentinel) const;

  std::shared_ptr<PortState> port_;
};

inline node::OpenFrontend open_redis(Address listen, http::Limits limits = {},
                                     SentinelOptions sentinel = {},
                                     Duration leader_timeout = kRequestTimeout,
                                     size_t cache_bytes = kCacheBytesMax) {
  return RedisPorts(std::move(sentinel), leader_timeout, cache_bytes)
      .redis(std::move(listen), std::move(limits));
}

}  // namespace kahuna::gateway::redis
