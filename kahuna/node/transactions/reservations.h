// The requests for wide locks (lock_table/wide_locks.h). A reservation keeps younger writers from the keys
// of a large transaction, from a conflict to the next attempt. It expires unless its coordinator
// renews it during a commit, or its client during the body.
#pragma once

#include "kahuna/node/clock/snapshot_barrier.h"
#include "kahuna/node/lock_table/wide_locks.h"
#include "kahuna/node/routing/service.h"

namespace kahuna::node {

class TxnLocks;

// The keys of one transaction in one partition.
struct ReservedKeys : PositionSet {
  // A `txn-reserve`. Without a duration it ends the reservation.
  Request request(PartitionId partition, Timestamp age, Duration lasts) const;
};

// Lets `locks` serve `txn-reserve`. They or `snapshots` delay the writes for a `txn-barrier`. All outlive the handlers.
void serve_wide_locks(Clock& clock, Service& service, TxnLocks& locks, SnapshotBarrier& snapshots);

}  // namespace kahuna::node
