// Puts the parts of this folder together for one loop, and registers their handlers.
#pragma once

#include "kahuna/node/transactions/automatic_locks.h"
#include "kahuna/node/transactions/blocking_intents.h"
#include "kahuna/node/transactions/coordinator.h"
#include "kahuna/node/transactions/runner/runner.h"
#include "kahuna/node/transactions/txn_locks.h"
#include "kahuna/node/transactions/uploads.h"
#include "kahuna/node/transactions/write_queue.h"

namespace kahuna::node {

class TxnService {
 public:
  // All outlive it. `bytes_max` bounds a transaction over several partitions.
  TxnService(Host& host, Fibers& fibers, Service& service, Router& router, Timestamps& timestamps,
             const partition::Map& map, size_t bytes_max);

  Coordinator& coordinator() { return coordinator_; }
  TxnLocks& locks() { return locks_; }
  const TxnLocks& locks() const { return locks_; }
  const BlockingIntents& intents() const { return intents_; }

 private:
  // Whether all keys of a `commit` or a `txn-read` lie in that partition.
  bool is_single_partition(const Request& request, PartitionId partition) const;
  std::optional<Response> refuse_split_ephemeral(const Request& request,
                                                 PartitionId partition) const;

  const partition::Map& map_;
  TxnMessages messages_;
  BlockingIntents intents_;
  TxnLocks locks_;
  Coordinator coordinator_;
  AutomaticLocks automatic_;
  Runner runner_;
  WriteQueue writes_{locks_, intents_};
  Uploads uploads_;
};

}  // namespace kahuna::node
