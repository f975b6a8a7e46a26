// The ending `move`: an import raises the token floor (kahuna/importer/token_floor.h). The cluster
// then splits, merges and restarts. Every lock, durable or ephemeral, old or new, must give rising
// tokens above the floor.
#pragma once

#include "sim/cluster/endings/operator_machine.h"

namespace kahuna::sim {

// `core`: healed nodes that serve all partitions.
Result<> end_with_token_floor(OperatorMachine& machine, const std::vector<size_t>& core);

}  // namespace kahuna::sim
