// Runs statements from a pipe or file, each as soon as it is complete.
#pragma once

#include <vector>

#include "kahuna/cli/calls/connect.h"
#include "kahuna/cli/calls/verb.h"
#include "kahuna/cli/calls/world.h"

namespace kahuna::cli {

// Returns the exit status of the first statement that failed. Later statements run only if
// `keeps_going`.
int run_input(World& world, const ConnectOptions& connect, const std::vector<VerbInfo>& verbs,
              bool keeps_going);

}  // namespace kahuna::cli
