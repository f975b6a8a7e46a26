// Clients that take no place in a queue: they read, and then write if nothing has changed. Each loop
// repeats its request on the same accounts until it succeeds, or until the round is over.
#pragma once

#include "sim/contention/actor.h"

namespace kahuna::sim::contention {

// Writes one account by a put, or two by a plan.
Result<> compare_and_swap_loop(Actor& actor, size_t keys);
Result<> watch_loop(Actor& actor);
// An optimistic session of gRPC.
Result<> session_loop(Actor& actor);
// One request, whose attempts are sessions of one node that read all accounts.
Result<> audit_in_sessions(Actor& actor);

}  // namespace kahuna::sim::contention
