// Rounds (round.h) on the values that the model lacks: hashes whose fields expire, HyperLogLogs, and
// bitmaps in pages.
#pragma once

#include "sim/frontends/redis/caller.h"

namespace kahuna::sim::redis {

void run_value_round(Suspend s, Caller& caller, uint64_t arrival, RandomStream& random);

}  // namespace kahuna::sim::redis
