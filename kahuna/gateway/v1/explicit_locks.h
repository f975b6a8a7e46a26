// The explicit locks of an interactive transaction. Its state lists them, and its age names their
// owner. So any node can renew them, release them, and commit under them.
//
//   XLK1 a read after a lock takes a new snapshot, and the earlier reads keep their times.
#pragma once

#include "kahuna/gateway/v1/call.h"
#include "kahuna/gateway/v1/transaction_state.h"

namespace kahuna::gateway::v1 {

// Takes the locks that a ReadRequest names, up to txn::kClaimsMax in one transaction. Further keys
// are only validated. After an error, `state` lists the locks that it may hold.
Result<> take_explicit_locks(Call& call, TransactionState& state);

// Gives a state without reads its snapshot and its age.
Result<> begin_now(Call& call, TransactionState& state);

// Makes the call's writes those of the locks' owner. Returns the session of schemas/txn.fbs.
uint64_t act_as_lock_owner(Call& call, Timestamp age);

// These two do not wait for their replies.
void renew_locks(Call& call, const TransactionState& state);
void release_explicit_locks(Call& call, Timestamp age, const txn::ClaimSet& locks);

}  // namespace kahuna::gateway::v1
