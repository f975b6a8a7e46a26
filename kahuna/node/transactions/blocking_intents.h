// Resolves blocking intents. When a request meets an intent, this class gets the outcome of the intent's transaction
// from its anchor, and resolves the intent. The request is then retried. Each loop has one.
//
//   BLK1 an undecided transaction is aborted at once if an older one waits, after kPause if its coordinator no longer
//        leads the anchor, and otherwise after kAbortAfter without progress. So there is no deadlock, and no request
//        waits for a dead coordinator;
//   BLK2 the entry that resolves an intent wakes its waiters. The anchor is asked only if that takes long, and the
//        coordinator then still gets a moment to resolve a decided transaction.
#pragma once

#include <deque>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "kahuna/node/lock_table/transaction_wait.h"
#include "kahuna/node/transactions/txn_messages.h"
#include "runtime/sync.h"

namespace kahuna::node {

class BlockingIntents {
 public:
  static constexpr Duration kAbortAfter = Duration::seconds(3),
                            kRequestTimeout = Duration::seconds(5);
  static constexpr Duration kPause = Duration::millis(50);
  static constexpr Duration kSilence = Duration::seconds(1);
  static constexpr Duration kResolveGrace = Duration::millis(3);
  static constexpr size_t kOutcomesMax = 1024, kWaitingMax = 65'536;
  static constexpr size_t kWaitingBytesMax = size_t{64} << 20;

  // All outlive it.
  BlockingIntents(Host& host, Fibers& fibers, TxnMessages& messages)
      : host_(host), fibers_(fibers), messages_(messages) {}

  // `done` runs when the request should be retried, unless the node ends. `age` is that of the blocked transaction,
  // or 0. `bytes` is the size of the request. False: too many requests wait already, and `done` is dropped.
  bool wait_for(std::string_view intent, Timestamp age, size_t bytes, Callback<void()> done);
  // False: the anchor of an awaited intent has not answered for kSilence.
  bool is_in_progress(std::string_view intent) const;
  // A partition of this loop has resolved intents of that transaction.
  void on_resolved(const partition::TransactionName& name);

  // For each intent, its oldest waiter.
  void add_waits(std::vector<TransactionWait>& waits) const {
    for (const auto& [name, blocker] : blockers_)
      if (blocker.oldest && !blocker.waiting.empty())
        waits.push_back({blocker.oldest, blocker.txn.age});
  }
  size_t waiters() const { return std::max(waiting_, blockers_.size()); }
  size_t waiting_bytes() const { return waiting_bytes_; }

 private:
  struct Blocker {
    TxnRef txn;
    std::set<std::string> keys;
    std::vector<Callback<void()>> waiting;
    size_t bytes = 0;
    Timestamp oldest;  // of the waiters; 0: none has an age
    Time answered;     // by the anchor; at first, when the wait began
    Notify changed;

    bool must_yield() const { return oldest && oldest < txn.age; }
  };
  void run(Suspend s, const partition::TransactionName& name);
  // None: no request waits any more.
  std::optional<TxnOutcome> outcome_of(Suspend s, Blocker& blocker);
  std::vector<Callback<void()>> take_waiters(Blocker& blocker);
  // Returns whether the outcome was known already.
  bool remember(const partition::TransactionName& name, const TxnOutcome& outcome);

  Host& host_;
  Fibers& fibers_;
  TxnMessages& messages_;
  std::map<partition::TransactionName, Blocker> blockers_;
  size_t waiting_ = 0, waiting_bytes_ = 0;
  // The latest outcomes for which requests were retried (BLK2).
  std::map<partition::TransactionName, TxnOutcome> outcomes_;
  std::deque<partition::TransactionName> outcome_order_;
};

}  // namespace kahuna::node
