// Sends a transaction that exceeds a log entry in pieces (kahuna/keyspace/uploads.h).
#pragma once

#include "kahuna/gateway/etcd/call.h"
#include "kahuna/keyspace/uploads.h"

namespace kahuna::gateway::etcd {

// With room for the encoding of each step.
inline constexpr size_t kLargeTxnMessageBytesMax =
    keyspace::kUploadBytesMax + (32 * keyspace::kUploadStepsMax);

// Whether the call is a Txn with the limits of an upload.
bool takes_large_txn(const Call& call);
bool needs_upload(const Call& call, const Request& operation);
// Like Call::submit(). Nothing is executed if the client leaves before the last piece.
void upload_txn(Call& call, Request operation, Callback<void(Call&, Reply&)> then);

}  // namespace kahuna::gateway::etcd
