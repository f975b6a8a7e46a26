// Reads the conditions and steps of the service Transactions.
#pragma once

#include "kahuna/client/transactions.h"
#include "kahuna/gateway/v1/call.h"

namespace kahuna::gateway::v1 {

// Of a RunRequest.
Result<client::Plan> plan_in(Call& call);

// Whether a CommitRequest has a write that Transactions/Run does not take.
bool has_commit_only_write(const Input& in);
// Passes the writes of a CommitRequest to the attempt. It attaches keys to their leases first.
Outcome add_writes(Call& call, txn::Attempt& attempt);

}  // namespace kahuna::gateway::v1
