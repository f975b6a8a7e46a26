// Describes one Redis command and its reply for the timeline. `script` is that of the command
// (redis_knowledge.h), and may be null.
#pragma once

#include "sim/application/call.h"
#include "sim/application/protocols/redis_command.h"
#include "sim/application/protocols/redis_replies.h"
#include "sim/application/protocols/redis_script.h"

namespace kahuna::sim {

CallRequest redis_request(const RedisCommand& command, const RedisScript* script,
                          uint64_t database);
CallResult redis_result(const RedisCommand& command, const RedisReply& reply);
// `reply` is null until it has come. It may show that a write has changed nothing.
CallEffect redis_effect(const RedisCommand& command, const RedisScript* script,
                        const RedisReply* reply);

}  // namespace kahuna::sim
