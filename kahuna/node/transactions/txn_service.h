// A node's part in transactions: it coordinates commits, keeps locks, and resolves the intents that block requests.
#pragma once

#include "kahuna/node/transactions/automatic_locks.h"
#include "kahuna/node/transactions/blocking_intents.h"
#include "kahuna/node/transactions/coordinator.h"
#include "kahuna/node/transactions/reservations.h"
#include "kahuna/node/transactions/runner.h"
#include "kahuna/node/transactions/txn_locks.h"
#include "kahuna/node/transactions/uploads.h"

namespace kahuna::node {

class TxnService final : public WriteBarrier {
 public:
  // All outlive it. `bytes_max` bounds a transaction over several partitions.
  TxnService(Host& host, Fibers& fibers, Service& service, Router& router, Timestamps& timestamps,
             const partition::Map& map, size_t bytes_max);

  Coordinator& coordinator() { return coordinator_; }
  TxnLocks& locks() { return locks_; }
  const TxnLocks& locks() const { return locks_; }
  const BlockingIntents& intents() const { return intents_; }

 private:
  bool is_locked(PartitionId partition, const partition::Command& command, bool ephemeral) override;
  bool is_held(PartitionId partition, const std::string& position) const override;
  bool concerns(PartitionId partition, const partition::Command& command,
                bool ephemeral) const override;
  void admit(Write& write, Callback<void(std::optional<Response>)> then) override;
  bool await_intent(std::string_view intent, Timestamp age, size_t bytes,
                    Callback<void()> retry) override {
    return intents_.wait_for(intent, age, bytes, std::move(retry));
  }

  void await_reservation(Write& write, Callback<void(std::optional<Response>)> then);
  void await_locks(Write& write, txn::LockRequest request,
                   Callback<void(std::optional<Response>)> then);
  // These two set Write::on_reply.
  std::vector<partition::TransactionName> await_resolution(Write& write);
  void await_outcome(Write& write, const txn::LockRequest& request);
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
  Reservations reservations_;
  Uploads uploads_;
};

}  // namespace kahuna::node
