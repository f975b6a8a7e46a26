// Reads this process' use of the machine from /proc.
#pragma once

#include "kahuna/node/api/options.h"

namespace kahuna {

// The first call of the function must come at the start, whose time it keeps.
node::Options::Process measure_process();

}  // namespace kahuna
