// The replies to SENTINEL. The nodes beside the master count as its replicas.
#pragma once

#include "kahuna/gateway/redis/sentinel/monitor.h"

namespace kahuna::gateway::redis {

// 40 digits, as in Redis.
std::string run_id_of(NodeId node);
Reply sentinel_reply(Args args, const SentinelView& view);

}  // namespace kahuna::gateway::redis
