// The part of the workload `redis` on whole databases. A round owns a database, so it knows every
// reply in advance. It fills the database, scans it between writes, and flushes it.
//
//   DBS1 a scan returns each name once that exists from its first page to its last, and no page has a
//       name that is absent at that time;
//   DBS2 a write of unknown outcome ends its round, and no later round uses that database;
//   DBS3 database 0 is flushed only before the other parts use it. The checkers of the other
//       workloads then notice a lost key.
#pragma once

#include "sim/frontends/redis/round.h"

namespace kahuna::sim::redis {

void run_database_round(Suspend s, Caller& caller, uint64_t arrival, RandomStream& random);

// DBS3. Whether a flush of database 0 is due, or may still take effect.
bool awaits_first_flush(const Caller& caller);
void run_first_flush(Suspend s, Caller& caller, uint64_t arrival, RandomStream& random);

}  // namespace kahuna::sim::redis
