// The work of the lock libraries' scripts: a lock is a key whose value its holder knows.
//
// `keys` and `args` are what a script calls KEYS and ARGV. The first argument is always the value, `ttl` a time in
// milliseconds. A lock is held when its key has the value. A time to live that is over removes the key.
#pragma once

#include <span>
#include <string_view>

#include "kahuna/gateway/redis/database.h"
#include "kahuna/gateway/redis/reply.h"

namespace kahuna::gateway::redis::scripts {

using Words = std::span<const std::string_view>;

// --- args: value ---

Result<Reply> release(Words keys, Words args, Work& work);          // 1, or 0: it is not held
Result<Reply> release_or_tell(Words keys, Words args, Work& work);  // -1: nobody holds it
Result<Reply> release_each(Words keys, Words args, Work& work);     // how many were held
Result<Reply> release_all(Words keys, Words args, Work& work);      // OK, or nil: not all are held

Result<Reply> time_left(Words keys, Words args, Work& work);  // -1: for ever, -3: it is not held
Result<Reply> least_time_left(Words keys, Words args, Work& work);  // nil: not all are held

// --- args: value, ttl ---

Result<Reply> extend(Words keys, Words args, Work& work);  // 1, or 0: it is not held
Result<Reply> extend_by(Words keys, Words args,
                        Work& work);  // adds to what is left; 0 without an expiry, too
Result<Reply> extend_or_take(Words keys, Words args, Work& work);  // 0: another value holds it
Result<Reply> extend_many(Words keys, Words args,
                          Work& work);  // their number, or 0: not all are held
Result<Reply> extend_all(Words keys, Words args, Work& work);  // OK, or nil: not all are held

Result<Reply> take(Words keys, Words args, Work& work);  // OK, or nil: the key exists
Result<Reply> take_many(Words keys, Words args,
                        Work& work);  // their number, or 0: one of them exists

// --- args: value, ttl, "0" to add it or "1" to replace what is left ---

Result<Reply> extend_by_or_to(Words keys, Words args, Work& work);  // as extend_by()

// --- args: value, how many of its first characters are the holder's token, ttl ---

// Takes locks with the same token again. OK, or nil: one of them has another.
Result<Reply> take_again(Words keys, Words args, Work& work);

}  // namespace kahuna::gateway::redis::scripts
