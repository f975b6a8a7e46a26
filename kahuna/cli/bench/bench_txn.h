// The transaction workloads of 'kahuna bench'.
#pragma once

#include <string>

#include "kahuna/cli/bench/options.h"
#include "kahuna/client/transactions.h"

namespace kahuna::cli {

// The two keys of one transaction: in one partition, or in any two.
struct TxnKeys {
  std::string first, second;
};

// kTxn and kTxnSpread read both keys and then write them. kTxnOnce does so in one request, on the
// condition that neither key has changed.
// kScript reads the first key and writes both; kScriptTxn does the same step by step, and kScriptEphemeral with
// ephemeral keys.
// kTransfer and kTransferScript move 1 from the first balance to the second. A missing key counts as 0.
void run_txn(Host& host, client::Client& client, Workload workload, const TxnKeys& keys,
             const std::string& value, Callback<void(Result<>)> done);

}  // namespace kahuna::cli
