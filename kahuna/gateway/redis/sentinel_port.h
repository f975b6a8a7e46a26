// The commands of the port that is only a Sentinel. Some clients refuse a Sentinel that also serves
// keys, and a Redis that calls itself a Sentinel.
#pragma once

#include <vector>

#include "kahuna/gateway/redis/commands/commands.h"

namespace kahuna::gateway::redis {

// `all` are those of the Redis port.
std::vector<Command> sentinel_port_commands(const Commands& all);

}  // namespace kahuna::gateway::redis
