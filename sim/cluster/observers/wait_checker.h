// Checks that no cycle of waiting transactions lasts (kahuna/node/lock_table/lock_rules.h).
//
// Each cycle has an older transaction that waits for a younger one. So the checker demands more: no such wait outlasts the
// grace and a decision. The holder of a firm lock counts as the oldest.
//
// A decision needs a healthy cluster. So the checker notes all long waits, and judges those of a healthy period.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "kahuna/node/lock_table/transaction_wait.h"
#include "sim/checkers/availability.h"

namespace kahuna::sim {

class WaitChecker {
 public:
  static constexpr Duration kInterval = Duration::millis(20), kGrace = Duration::millis(250);

  bool is_due(Time now) const { return now >= next_; }
  // The waits on all nodes.
  void observe(Time now, const std::vector<node::TransactionWait>& waits);
  // The text of a violation, if there is one.
  std::optional<std::string> check(const HealthyPeriod& period) const;

 private:
  struct Span {
    Time from, to;
  };

  Time next_;
  std::map<node::TransactionWait, Span> open_;
  std::vector<std::pair<node::TransactionWait, Span>> ended_;  // those beyond the grace
};

}  // namespace kahuna::sim
