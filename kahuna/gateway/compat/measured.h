// Counts what clients ask for, for the node's operators.
#pragma once

#include <memory>
#include <string>

#include "kahuna/gateway/compat/operations.h"
#include "kahuna/node/api/meter.h"

namespace kahuna::gateway::compat {

// `meter` outlives it. `protocol`: the name under which its requests are counted.
std::unique_ptr<Operations> measured(std::shared_ptr<Operations> operations, node::Meter& meter,
                                     std::string protocol);

}  // namespace kahuna::gateway::compat
