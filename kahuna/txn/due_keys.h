// How a read of a snapshot reports a *due* key: one that the snapshot shows, although it had passed
// its deadline when the leader learned of the snapshot (kahuna/node/expiry/README.md).
//
// The answer is that of the snapshot, and it is marked as uncertain. Its `age` holds the *due mark*:
// the highest timestamp that the leader knew at the earliest of those deadlines. So a reader whose
// first snapshot is at or below the mark began before the keys fell due.
#pragma once

#include "kahuna/txn/queued.h"
#include "runtime/ids.h"

namespace kahuna::txn {

// Of a Reply or a node's Response to a read. 0: it shows no due key.
Timestamp due_mark(const auto& reply) {
  return reply.queued == Queued::kNo ? reply.age : Timestamp();
}

// Whether a reader with that first snapshot must not accept the answer with that mark.
constexpr bool was_due_before(Timestamp mark, Timestamp first_snapshot) {
  return mark && mark < first_snapshot;
}

// The mark of an answer that joins two others.
constexpr Timestamp earlier_mark(Timestamp one, Timestamp other) {
  return !one || (other && other < one) ? other : one;
}

// A reader repeats its read only so often. It needs a third round only if keys were deleted from its
// page meanwhile, or if the leader cannot write.
inline constexpr int kDueRoundsMax = 5;

}  // namespace kahuna::txn
