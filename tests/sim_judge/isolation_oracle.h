// A second opinion on transactions, for a few of them: tries all orders.
#pragma once

#include <map>
#include <vector>

#include "sim/checkers/isolation.h"
#include "sim/history/history.h"

namespace kahuna::sim {

class IsolationOracle {
 public:
  // Not for read-committed.
  IsolationOracle(const History& history, Isolation level) : history_(history), level_(level) {
    for (const Operation& op : history.operations())
      if (op.is_transaction() && op.completion != Completion::kFail) transactions_.push_back({&op});
  }

  bool explains() { return go_on(); }
  size_t size() const { return transactions_.size(); }

 private:
  using Lists = std::map<NameId, std::vector<ValueId>>;
  struct Transaction {
    const Operation* operation;
    bool has_begun = false, has_ended = false;
    Lists snapshot;
  };

  bool has_snapshots() const {
    return level_ == Isolation::kSnapshot || level_ == Isolation::kStrongSnapshot;
  }
  const std::vector<Step>& steps(const Transaction& t) const {
    return history_.transactions()[t.operation->transaction];
  }

  // Whether the rest can be put in an order.
  bool go_on() {
    bool done = true;
    for (const Transaction& t : transactions_)
      done = done && (t.has_ended || !t.operation->is_ok());
    if (done) return true;
    for (Transaction& t : transactions_) {
      if (t.has_ended || (!t.has_begun && !may_begin(t))) continue;
      const Transaction before = t;
      const Lists lists = lists_;
      const bool possible = t.has_begun ? end(t) : begin(t);
      if (possible && go_on()) return true;
      t = before;
      lists_ = lists;
    }
    return false;
  }

  // All that had ended before it began must be in its past, where real time counts.
  bool may_begin(const Transaction& t) const {
    if (level_ == Isolation::kSerializable || level_ == Isolation::kSnapshot) return true;
    for (const Transaction& other : transactions_)
      if (other.operation->is_ok() && !other.has_ended &&
          other.operation->completed < t.operation->invoked)
        return false;
    return true;
  }

  bool begin(Transaction& t) {
    t.has_begun = true;
    t.snapshot = lists_;
    Lists seen = lists_;
    bool appends = false;
    for (const Step& step : steps(t)) {
      const bool is_known = t.operation->is_ok() || step.answered || !step.seen.empty();
      if (step.appends)
        seen[step.key].push_back(step.value), appends = true;
      else if (is_known && seen[step.key] != step.seen)
        return false;
    }
    return appends && has_snapshots() ? true : end(t);
  }

  bool end(Transaction& t) {
    t.has_ended = true;
    for (const Step& step : steps(t))
      if (step.appends && lists_[step.key] != t.snapshot[step.key]) return false;
    for (const Step& step : steps(t))
      if (step.appends) lists_[step.key].push_back(step.value);
    return true;
  }

  const History& history_;
  const Isolation level_;
  std::vector<Transaction> transactions_;
  Lists lists_;
};

}  // namespace kahuna::sim
