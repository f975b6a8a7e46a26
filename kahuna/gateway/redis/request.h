// Commands that are one request to the leader of a key.
#pragma once

#include <optional>

#include "kahuna/gateway/redis/command.h"

namespace kahuna::gateway::redis {

// A read of one key, which may share a round with others (read_round.h).
bool is_single_read(const Command& command, Args args);

// False: it needs a transaction.
bool make_request(const Command& command, Args args, partition::Command& request);
// The reply that the answer means. None: a transaction must tell.
std::optional<Reply> read_response(const Command& command, Args args, node::Response& response);

}  // namespace kahuna::gateway::redis
