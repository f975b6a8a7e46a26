// One transaction waits for another. The simulator looks for cycles among these.
#pragma once

#include "runtime/ids.h"

namespace kahuna::node {

struct TransactionWait {
  Timestamp waiter, holder;  // their ages
  bool is_firm = false;      // the holder's lock (LR6 of lock_rules.h)

  friend auto operator<=>(const TransactionWait&, const TransactionWait&) = default;
};

}  // namespace kahuna::node
