// Draws random pipelines over the six private keys of a session, from all commands of docs/redis.md.
#pragma once

#include "runtime/random.h"
#include "sim/frontends/redis_protocol.h"

namespace kahuna::sim::redis {

// The session of a key that a pipeline names. None: it is no private key.
std::optional<size_t> session_of(std::string_view key);
std::string private_key(size_t session, uint64_t number);
inline constexpr uint64_t kPrivateKeys = 6;

// It leaves no MULTI or WATCH open, and a SCAN is alone in it. Without `wall_ms` no command names a
// time of day.
std::vector<Command> draw_pipeline(RandomStream& random, size_t session,
                                   std::optional<int64_t> wall_ms);
// MULTI, writes and EXEC.
std::vector<Command> draw_transaction(RandomStream& random, size_t session);

}  // namespace kahuna::sim::redis
