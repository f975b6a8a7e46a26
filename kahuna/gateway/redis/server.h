// The Redis frontend, for RESP2 and RESP3. Any node takes any command.
#pragma once

#include "kahuna/gateway/redis/protocol/limits.h"
#include "kahuna/gateway/redis/sentinel/options.h"
#include "kahuna/node/api/frontend.h"
#include "net/codec/http/limits.h"
#include "runtime/host.h"

namespace kahuna::gateway::redis {

// For node::Options::fronts. Of the limits, those of a request's body count for a command. Idle
// connections are closed only when others need the room. A command waits for a leader for
// `leader_timeout`. Scripts, cursors and long replies take up to `cache_bytes` each.
node::OpenFrontend open_redis(Address listen, http::Limits limits = {},
                              SentinelOptions sentinel = {},
                              Duration leader_timeout = kRequestTimeout,
                              size_t cache_bytes = kCacheBytesMax);

}  // namespace kahuna::gateway::redis
