// The shell at a terminal.
#pragma once

#include <vector>

#include "kahuna/cli/calls/connect.h"
#include "kahuna/cli/calls/verb.h"
#include "kahuna/cli/calls/world.h"

namespace kahuna::cli {

// Runs until `exit`, Ctrl-D or a terminating signal. Returns the exit status.
int run_prompt(World& world, const ConnectOptions& connect, const std::vector<VerbInfo>& verbs);

}  // namespace kahuna::cli
