// CLIENT KILL and SLOWLOG. As in Redis, both concern the node that the client is connected to.
#pragma once

#include <string>

#include "kahuna/gateway/redis/commands/command.h"

namespace kahuna::gateway::redis {

Result<Reply> client_kill(Args args, Scope& scope);
// Closes this loop's connections for a CLIENT KILL on any loop.
void serve_kills(ServerContext& context);

// An admin sees all commands, and another user sees its own.
Result<Reply> slowlog(Args args, Scope& scope);
void needs_for_slowlog(Args args, const NeedRight& need);
// The first key or the pattern of a slow command. No other argument is logged, because it may be a
// value or a password. `command` may be null.
std::string logged_key(const Command* command, Args args);

}  // namespace kahuna::gateway::redis
