// The rows of the command table for streams, and their functions by source file. A function may
// return a refusal (types/arguments.h).
#pragma once

#include <functional>
#include <vector>

#include "kahuna/gateway/redis/commands/commands.h"

namespace kahuna::gateway::redis::streams {

std::vector<Command> stream_commands(const std::function<Now()>& now);

// --- entries.cc ---
Result<Reply> xadd(Args args, Database& db, Now now);
Result<Reply> xtrim(Args args, Database& db, Now now);
Result<Reply> xdel(Args args, Database& db, Now now);
Result<Reply> xsetid(Args args, Database& db, Now now);
Result<Reply> xlen(Args args, Database& db, Now now);
Result<Reply> xrange(Args args, Database& db, Now now);  // XREVRANGE, too

// --- deletions.cc ---
Result<Reply> xdelex(Args args, Database& db, Now now);
Result<Reply> xackdel(Args args, Database& db, Now now);

// --- pending.cc ---
Result<Reply> xack(Args args, Database& db, Now now);
Result<Reply> xpending(Args args, Database& db, Now now);
Result<Reply> xclaim(Args args, Database& db, Now now);
Result<Reply> xautoclaim(Args args, Database& db, Now now);

// --- reads.cc, groups.cc and info.cc ---
Result<Reply> xread(Args args, Database& db, Now now);  // XREADGROUP, too
Result<Reply> xgroup(Args args, Database& db, Now now);
Result<Reply> xinfo(Args args, Database& db, Now now);

}  // namespace kahuna::gateway::redis::streams
