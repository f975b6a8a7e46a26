// Intents that are in somebody's way. The transaction's anchor says what has become of it, and then the intent
// is settled; whoever met it tries again.
//
//   O1 an undecided transaction is aborted at once for an older one, and after kPatience for all others: so
//      nobody waits in a circle, and nobody waits for a coordinator that has died;
//   O2 a decided one is settled from here only if its coordinator has not done so in a moment: whoever met it
//      tries again first.
//
// Lives on the home loop.
#pragma once

#include <deque>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "kahuna/node/transactions/txn_messages.h"

namespace kahuna::node {

class Obstacles {
 public:
  static constexpr Duration kPatience = Duration::seconds(3), kAskPatience = Duration::seconds(5);
  static constexpr Duration kPauseMin = Duration::millis(1), kPauseMax = Duration::millis(50);
  static constexpr Duration kSettlesSoon = Duration::millis(3);
  static constexpr size_t kToldMax = 1024, kWaitingMax = 65'536;
  static constexpr size_t kWaitingBytesMax = size_t{64} << 20;

  // All outlive it.
  Obstacles(Host& host, Fibers& fibers, TxnMessages& messages)
      : host_(host), fibers_(fibers), messages_(messages) {}

  // `done` runs when it may be worth another try, unless the node ends. `age`: of whoever met it; 0: it has
  // none.
  // `bytes`: that wait with it. False: too many wait already, and `done` is dropped.
  bool clear(std::string_view intent, Timestamp age, size_t bytes, Callback<void()> done);
  size_t waiters() const { return std::max(waiting_, met_.size()); }
  size_t waiting_bytes() const { return waiting_bytes_; }

 private:
  struct Met {
    TxnRef txn;
    std::set<std::string> keys;
    std::vector<Callback<void()>> waiting;
    size_t bytes = 0;
    Timestamp oldest;  // of those who wait; 0: none has an age
  };
  void run(Suspend s, const partition::TransactionName& name);
  TxnOutcome outcome_of(Suspend s, const Met& met);
  // Whether it was told already.
  bool tell(const partition::TransactionName& name, const TxnOutcome& outcome);

  Host& host_;
  Fibers& fibers_;
  TxnMessages& messages_;
  std::map<partition::TransactionName, Met> met_;
  size_t waiting_ = 0, waiting_bytes_ = 0;
  // Decided ones that somebody was told to try again for, the last ones.
  std::map<partition::TransactionName, TxnOutcome> told_;
  std::deque<partition::TransactionName> told_order_;
};

}  // namespace kahuna::node
