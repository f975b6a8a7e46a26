// Translates a command that needs no transaction into one request to its key's leader, and back.
#pragma once

#include <optional>

#include "kahuna/gateway/redis/cluster/unit.h"

namespace kahuna::gateway::redis {

class Cluster;

// A read of one key, which may share a round with others (read_round.h).
bool is_single_read(const Command& command, Args args);

// False: it needs a transaction.
bool make_request(const Job& job, partition::Command& request);
// The reply for that response. None: the command needs a transaction.
std::optional<Reply> read_response(const Command& command, Args args, node::Response& response,
                                   Cluster& cluster);

}  // namespace kahuna::gateway::redis
