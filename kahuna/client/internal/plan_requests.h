// Sends one attempt of a plan: as a single `commit`, or in pieces (kahuna/txn/upload.h).
#pragma once

#include <memory>

#include "kahuna/client/transactions.h"
#include "kahuna/txn/upload.h"

namespace kahuna::client {

// kTooLarge: the plan is beyond the limits of a transaction.
Result<txn::CommitSize> size_of(const Plan& plan);

// `commit` has no body yet, and `size` is from size_of().
void send_plan(Client& client, Request commit, const std::shared_ptr<const Plan>& plan,
               txn::CommitSize size, Callback<void(Result<Reply>)> done);

}  // namespace kahuna::client
