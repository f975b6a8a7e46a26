// The Redis commands for each step, and the meaning of their replies.
#pragma once

#include "sim/records/actor.h"

namespace kahuna::sim::records {

struct RedisCommand {
  redis::Command words;
  void (*note)(const redis::Value& reply, Step& step);  // for a reply that is no error
};

bool has_redis_command(const Step& step);
// Draws one of the step's commands. It sets Step::needs_string, and names the command in the call.
RedisCommand draw_redis_command(Actor& actor, Call& call, Step& step);
// Records the reply in the step. An error is the cluster's, and says nothing about the key.
Result<> note_redis_reply(const RedisCommand& command, const redis::Value& reply, Step& step);
Result<> redis_outcome(const redis::Value& reply);

}  // namespace kahuna::sim::records
