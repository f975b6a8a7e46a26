// The boundary between a server and the simulator. Each call into the host turns counting off, and
// each callback from the host turns it on. It also counts journal bytes and sends.
#pragma once

#include <memory>

#include "runtime/host.h"

namespace kahuna::cost {

// `simulated` has one loop, and outlives the result.
std::shared_ptr<Host> counted_host(Host& simulated);

}  // namespace kahuna::cost
