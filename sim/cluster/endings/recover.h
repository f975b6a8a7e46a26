// The ending `recover`. Clients move money between buckets, and all nodes die. Some nodes survive,
// and some of their logs lose a tail, as those of lagging replicas do. Checked:
//
//   - each transfer is whole or absent, and the balances add up, unless the recovery names their keys;
//   - no cut undoes writes from before the lost tails, unless a log is damaged;
//   - with all nodes and whole logs, each acknowledged transfer is there.
//
// No cluster starts on the recovered records, since the fault `restore` covers that step.
#pragma once

#include "sim/cluster/endings/operator_machine.h"

namespace kahuna::sim {

// `core`: healed nodes that serve all partitions. Ends all nodes.
Result<> end_with_recovery(OperatorMachine& machine, const std::vector<size_t>& core);

}  // namespace kahuna::sim
