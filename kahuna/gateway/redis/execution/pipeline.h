// Executes consecutive writes of one connection, and the reads between them. A client that sees the
// effect of one write also sees those of all earlier ones.
//
//   PL1 commands that can run together take one step: reads (read_round.h), additions to one key,
//       and blind writes in one partition;
//   PL2 if many steps remain, all commands are tried as one transaction, which the pipelines of
//       a loop share. If that is refused, the steps run one by one;
//   PL3 when the cluster fails to execute a step, the later steps do not begin;
//   PL4 the wide transactions of two loops abort each other over a single key. So a loop with
//       frequent conflicts sends its pipelines to one common queue, where they share commits;
//   PL5 a batch may end between two commands. The others then go to the end of the queue.
#pragma once

#include "kahuna/gateway/redis/execution/context.h"
#include "kahuna/gateway/redis/execution/tasks.h"

namespace kahuna::gateway::redis {

// Answers each entry.
void write_in_order(Suspend s, ServerContext& context, const Entries& entries);

}  // namespace kahuna::gateway::redis
