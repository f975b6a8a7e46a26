// The rows of the command table for hashes, lists, sets and sorted sets.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "kahuna/gateway/redis/commands/command.h"

namespace kahuna::gateway::redis {

std::vector<Command> collection_commands();
// Turns a refusal (arguments.h) into its error reply.
Result<Reply> with_refusal_as_reply(Result<Reply> reply);

Result<Reply> dump(Args args, Database& db);
Result<Reply> restore(Args args, Database& db, int64_t now_ms);

// The timeout of a blocking command, given in seconds. 0: for ever. None: it is invalid, and the
// command's `run` returns the error.
std::optional<int64_t> blocking_timeout_ms(std::string_view text);

}  // namespace kahuna::gateway::redis
