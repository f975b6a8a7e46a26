// Confirms a read-only transaction that has an uncertain read (certain_versions.h). Runs in a fiber.
//
//   RCF1 if no key that it read has changed at a new timestamp, all its values were current when that was issued;
//   RCF2 otherwise the next attempt gets a timestamp at which the same reads are certain, however long they take.
//        Barriers (read_barriers.h) stand from before that timestamp is issued until their leaders have observed it;
//   RCF3 a later attempt that fails too has read other keys. Its barriers linger, longer each time, so that the keys
//        stay unchanged until the next attempt is confirmed.
#pragma once

#include <vector>

#include "kahuna/node/clock/timestamps.h"
#include "kahuna/node/transactions/read_check.h"

namespace kahuna::node {

struct Confirmation {
  bool holds = false;
  Timestamp next;  // RCF2; 0 if it holds, or if a barrier was lost
};

// `check.at` is not used; `check.id` names the barriers. `attempt` counts from 1; 0: no attempt follows.
Result<Confirmation> confirm_reads(Suspend s, ReadCheck check, Timestamps& timestamps,
                                   const std::vector<CheckedRead>& reads, uint32_t attempt);

// Serves a `txn-confirm` (schemas/txn.fbs).
Response serve_confirm(Suspend s, const ReadCheck& check, Timestamps& timestamps,
                       const Request& request);

}  // namespace kahuna::node
