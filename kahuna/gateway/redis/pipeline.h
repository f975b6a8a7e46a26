// Writes that follow each other on one connection, and reads between them. A client that sees the effect of one write
// sees those of all ahead of it.
//
//   W1 commands that may be carried out at once take one step: reads (read_round.h), additions to one key, and writes that look at
//      nothing and lie in one partition;
//   W2 where that leaves many steps, all commands are tried as one transaction (group_commit.h). If others are faster, the steps
//      are taken one after the other, which nobody can delay;
//   W3 when a step ends because the cluster cannot carry it out, the later ones are not begun.
#pragma once

#include "kahuna/gateway/redis/context.h"
#include "kahuna/gateway/redis/tasks.h"

namespace kahuna::gateway::redis {

// Answers each entry.
void write_in_order(Suspend s, ServerContext& context, const Entries& entries);

}  // namespace kahuna::gateway::redis
