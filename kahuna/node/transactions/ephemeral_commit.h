// The ephemeral reads and writes in one run of two-phase commit (commit_run.h).
// Lives on the run's stack.
//
//   EPC1 a write is an intent in its leader's memory before the commit time is requested. It blocks
//        readers and writers, and only the anchor's decision ends it, or the loss of its store;
//   EPC2 the anchor's record lists names(), so it outlasts these intents;
//   EPC3 a store has no snapshots. So a read is valid if it is still the latest state after the
//        commit time was issued, and that state is no newer than the commit time.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/node/transactions/read_check.h"
#include "runtime/sync.h"

namespace kahuna::txn {
struct Transaction;  // schemas/txn.fbs
struct Write;
}  // namespace kahuna::txn

namespace kahuna::node {

class EphemeralCommit {
 public:
  struct Run {
    OperationId id;
    Timestamp age;
    Timestamp began;  // issued after the request has arrived
    Time deadline;
  };

  // `request` is the `commit`, and `transaction` its body. All outlive it.
  EphemeralCommit(TxnMessages& messages, const partition::Map& map, const Request& request,
                  const txn::Transaction& transaction);

  Result<> validate() const;
  bool writes() const { return !names_.empty(); }
  // Of its written keys (../api/ephemeral_intents.h).
  const std::vector<std::string>& names() const { return names_; }

  // The Prepares are under way between these two calls, beside those of the persistent keys.
  void send_prepares(const Run& run);
  // False is a conflict, and `refusal` then gets the body of the store's reply.
  Result<bool> await_prepares(Suspend s, std::string& refusal);
  bool is_prepared() const { return unprepared_.empty() && !round_; }
  // Validates the reads at the commit time `check.at`.
  Result<bool> check(Suspend s, ReadCheck check) const;

 private:
  using Writes = std::vector<const txn::Write*>;
  struct Part {
    Writes writes;
    Response response;
  };
  // It outlives a fiber that is cancelled.
  struct Round {
    std::map<PartitionId, Part> parts;
    WaitGroup pending;
  };
  Request prepare_request(const Writes& writes) const;
  void send_round();

  TxnMessages& messages_;
  const partition::Map& map_;
  const Request& request_;
  const txn::Transaction& transaction_;
  std::vector<std::string> names_;
  Run run_;
  Writes unprepared_;
  std::shared_ptr<Round> round_;  // null: no Prepare is under way
};

}  // namespace kahuna::node
