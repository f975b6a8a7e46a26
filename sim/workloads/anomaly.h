// The common parts of the families' checkers. A checker searches its family's operations for an
// anomaly, mostly key by key, and reports the first one with the operations that show it.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "sim/checkers/checker.h"

namespace kahuna::sim {

using Operations = std::vector<const Operation*>;  // of one History

// A leader's clock may run this much too fast. A time to live then ends earlier in true time.
inline constexpr int kClockErrorPercent = 35;
// The earliest true time at which a time to live of `op.argument` milliseconds may end.
inline Time earliest_expiry(const Operation& op) {
  return op.invoked_at + Duration::micros(op.argument * 10 * (100 - kClockErrorPercent));
}

struct Anomaly {
  std::string text;
  const Operation *one = nullptr, *other = nullptr;
  std::string_view kind;  // replaces the checker's usual Judgement::kind
};

// The operations of one key that a checker of versions needs.
struct KeyOperations {
  explicit KeyOperations(const Operations& operations);

  Operations writes;    // that took effect, by revision
  Operations doubtful;  // writes of unknown outcome
  Operations reads;     // of Function::kRead, with a reply
};

// In the order of their invocations.
Operations operations_of(const History& history, const FamilyDescription* family);
// A further line of a report; empty for null.
std::string line_about(const History& history, const Operation* op);
// kOk without an anomaly.
Judgement check_result_of(const History& history, size_t checked, std::string_view kind,
                          const std::optional<Anomaly>& anomaly);
// Gives the operations of each key to `check`. The report begins with `noun` and the key's name.
Judgement check_each_key(const History& history, const FamilyDescription* family,
                         std::string_view kind, std::string_view noun,
                         const std::function<std::optional<Anomaly>(const Operations&)>& check);

// An invocation or a completion.
struct Boundary {
  EventNumber at;
  const Operation* op;
  bool ends;
};
// The boundaries of completed operations, in real-time order.
std::vector<Boundary> boundaries_of(const Operations& operations);

}  // namespace kahuna::sim
