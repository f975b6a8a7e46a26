// Checks the isolation of transactions that append to lists and read them. It is a pure function of a
// History (sim/history/history.h).
//
// The lists that were read give the order of the appends (version_order.h), and that gives the
// dependencies between transactions (dependencies.h). A cycle among them is an anomaly, in
// Adya's definitions. The method is that of Elle, Jepsen's checker.
//
//   ISO1 kViolation is certain, provided that all that was ever appended to the keys is in the
//      history;
//   ISO2 kOk at kStrictSerializable and kSerializable is certain: an order of the transactions
//      explains all that they read. At the other levels, appends that no read shows may hide an
//      anomaly;
//   ISO3 kUndecided: one value was appended to a key twice, or updates of a key got lost where the
//      level permits it, so that reads do not show the order.
#pragma once

#include <optional>
#include <string_view>

#include "sim/checkers/checker.h"
#include "sim/history/history.h"

namespace kahuna::sim {

enum class Isolation : uint8_t {
  kStrictSerializable,  // as if one by one, each between its invocation and its completion
  kSerializable,        // as if one by one
  kStrongSnapshot,      // kSnapshot, and each sees all that had completed at its invocation
  kSnapshot,  // each reads one snapshot, and of two that overlap and append to one key, one fails
  kReadCommitted,  // reads show only committed transactions, and each of them whole
};
// "strict-serializable"
std::string_view name_of(Isolation isolation);
std::optional<Isolation> isolation_named(std::string_view name);

struct IsolationOptions {
  Isolation level = Isolation::kStrictSerializable;
  const FamilyDescription* family = nullptr;  // null: all transactions, those without a family, too
};

// Judgement::kind is one of docs/reference/history-format.md, and `checked` the number of transactions.
Judgement check_isolation(const History& history, IsolationOptions options = {});

}  // namespace kahuna::sim
