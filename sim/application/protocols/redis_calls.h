// Pairs the commands of one Redis connection with their replies.
//
//   RCL1 a command between MULTI and EXEC stays open until EXEC, and then gets its own result;
//   RCL2 the node gets whole commands. They are unchanged, except that AUTH and HELLO name the user
//      `default`. A node without users accepts any password of that user, so an application keeps
//      its production credentials, and the server needs no mode for the simulator.
#pragma once

#include <memory>

#include "sim/application/protocols/redis_knowledge.h"
#include "sim/application/protocols/wire_protocol.h"

namespace kahuna::sim {

std::unique_ptr<WireProtocol> redis_calls(Timeline& timeline, RedisKnowledge& knowledge,
                                          const Machine& owner);

}  // namespace kahuna::sim
