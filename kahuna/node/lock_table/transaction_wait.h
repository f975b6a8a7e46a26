// One transaction waits for another. The simulator looks for cycles among these.
#pragma once

#include "runtime/ids.h"

namespace kahuna::node {

struct TransactionWait {
  Timestamp waiter, holder;  // their ages

  friend auto operator<=>(const TransactionWait&, const TransactionWait&) = default;
};

}  // namespace kahuna::node
