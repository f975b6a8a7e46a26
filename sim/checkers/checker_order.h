// Linearizability of long histories in which some or all replies lack revisions.
//
// A depth-first search for an order of the operations, as in checker_search.h. Five reductions lose no order:
//
//   ORD1 a read that can come next, and fits the state, does come next;
//   ORD2 of writes that no operation can tell apart, the one that completes first comes first;
//   ORD3 no write ends a value or revision that a later operation needs, unless a write can restore it;
//   ORD4 a state is not visited again with the same or more unknown outcomes used up;
//   ORD5 only the key of the first completion advances, and the keys for which a scan waits. Without
//      revisions, an unknown outcome takes effect only while an operation waits for its key.
//
// The search knows visited states by a 64-bit hash. Values may repeat, and deletes may have conditions.
#pragma once

#include <span>
#include <string_view>

#include "sim/checkers/checker_key.h"

namespace kahuna::sim {

// Whether check_key() cannot take the key: a revision is missing, or a delete has a condition.
bool needs_order_search(const History& history, const KeyHistory& key);

// The verdict has no slots.
KeyVerdict check_order(const History& history, const KeyHistory& key,
                       const CheckerOptions& options);

// Seeks one order for those of `keys` that lie in the bucket. Each page of a scan is one operation.
Judgement check_bucket_order(const History& history, std::string_view bucket,
                             std::span<const KeyHistory> keys, const CheckerOptions& options);

}  // namespace kahuna::sim
