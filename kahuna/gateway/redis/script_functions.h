// The scripts of lock libraries, as C++ functions. A lock is a key whose value its holder knows.
//
// `keys` and `args` are a script's KEYS and ARGV. The first argument is always the value, and `ttl`
// is in milliseconds. A lock is held when its key has the value. An elapsed `ttl` removes the key.
#pragma once

#include <span>
#include <string_view>

#include "kahuna/gateway/redis/database.h"
#include "kahuna/gateway/redis/reply.h"

namespace kahuna::gateway::redis::scripts {

using Args = std::span<const std::string_view>;

// --- args: value ---

Result<Reply> release(Args keys, Args args, Database& db);            // 1, or 0: it is not held
Result<Reply> release_or_report(Args keys, Args args, Database& db);  // -1: the lock is free
Result<Reply> release_each(Args keys, Args args, Database& db);       // how many were held
Result<Reply> release_all(Args keys, Args args, Database& db);  // OK, or nil: not all are held

Result<Reply> time_left(Args keys, Args args, Database& db);  // -1: for ever, -3: it is not held
Result<Reply> least_time_left(Args keys, Args args, Database& db);  // nil: not all are held

// --- args: value, ttl ---

Result<Reply> extend(Args keys, Args args, Database& db);  // 1, or 0: it is not held
Result<Reply> extend_by(Args keys, Args args,
                        Database& db);  // adds to the remaining time; 0 without an expiry, too
Result<Reply> extend_or_take(Args keys, Args args, Database& db);  // 0: another value holds it
Result<Reply> extend_many(Args keys, Args args,
                          Database& db);  // their number, or 0: not all are held
Result<Reply> extend_all(Args keys, Args args, Database& db);  // OK, or nil: not all are held

Result<Reply> take(Args keys, Args args, Database& db);  // OK, or nil: the key exists
Result<Reply> take_many(Args keys, Args args,
                        Database& db);  // their number, or 0: one of them exists

// --- args: value, ttl, "0" to add it or "1" to replace the remaining time ---

Result<Reply> extend_by_or_to(Args keys, Args args, Database& db);  // as extend_by()

// --- args: value, how many of its first characters are the holder's token, ttl ---

// Takes locks with the same token again. OK, or nil: one of them has another.
Result<Reply> take_again(Args keys, Args args, Database& db);

}  // namespace kahuna::gateway::redis::scripts
