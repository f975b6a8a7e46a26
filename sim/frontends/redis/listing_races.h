// The part of the workload `redis` in which listings and flushes race with other transactions. A
// round owns a database, and several clients use it at once.
//
//   LRC1 transactions that count the keys and add one each find different numbers;
//   LRC2 a flush leaves all of a concurrent transaction's writes, or none;
//   LRC3 a listing shows the earlier writes of its own transaction.
#pragma once

#include "sim/frontends/redis/round.h"

namespace kahuna::sim::redis {

void run_listing_race(Suspend s, Caller& caller, uint64_t arrival, RandomStream& random);

}  // namespace kahuna::sim::redis
