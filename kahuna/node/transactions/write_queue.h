// Gives each write of a loop its turn in the lock table of its partition, and ends the locks that the
// write has taken over once its outcome is known.
#pragma once

#include "kahuna/node/api/interfaces.h"
#include "kahuna/node/transactions/blocking_intents.h"
#include "kahuna/node/transactions/txn_locks.h"

namespace kahuna::node {

class WriteQueue final : public WriteBarrier {
 public:
  // Both outlive it.
  WriteQueue(TxnLocks& locks, BlockingIntents& intents) : locks_(locks), intents_(intents) {}

  bool is_locked(PartitionId partition, const partition::Command& command, bool ephemeral) override;
  bool is_held(PartitionId partition, const std::string& position) const override;
  bool concerns(PartitionId partition, const partition::Command& command,
                bool ephemeral) const override;
  void admit(Write& write, Callback<void(std::optional<Response>)> then) override;
  bool await_intent(std::string_view intent, Timestamp age, size_t bytes,
                    Callback<void()> retry) override {
    return intents_.wait_for(intent, age, bytes, std::move(retry));
  }
  bool is_in_progress(std::string_view intent) const override {
    return intents_.is_in_progress(intent);
  }

 private:
  void admit_resolution(Write& write, Callback<void(std::optional<Response>)> then);
  // Sets Write::on_reply.
  void await_outcome(Write& write, const LockRequest& request);
  void note_conditions(const Write& write, const LockRequest& request,
                       const partition::Reply& reply, bool is_plan);
  std::optional<Response> refusal_after(const TxnLocks::Outcome& outcome);

  TxnLocks& locks_;
  BlockingIntents& intents_;
};

}  // namespace kahuna::node
