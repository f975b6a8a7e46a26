// The automatic locks of an interactive transaction (docs/internals/transactions.md). Its state
// lists them, so any node can release them.
#pragma once

#include "kahuna/gateway/v1/call.h"
#include "kahuna/gateway/v1/transaction_state.h"

namespace kahuna::gateway::v1 {

// The state of the attempt after `aborted`, which has tried to write. `call` is its first read. The
// attempt holds the locks of its keys, or runs without. With `queue` it waits for them, and fails
// with Reason::kQueueTimeout at the call's deadline.
Result<TransactionState> claim_for_retry(Call& call, TransactionState aborted);

// An attempt that holds the reads and locks of the state, for its commit or its rollback.
txn::Attempt resume_to_end(Call& call, TransactionState state, txn::Isolation isolation = {});

// Waits for the release, which could otherwise arrive after the claim of the next attempt.
void release_locks(Call& call, txn::Attempt& attempt);

}  // namespace kahuna::gateway::v1
