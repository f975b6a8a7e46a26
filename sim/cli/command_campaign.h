// `kahuna sim` over many runs, each in a process of its own: campaigns and twins.
#pragma once

#include <string>

#include "sim/cli/command_options.h"

namespace kahuna::sim {

// Each prints a summary line last and returns the exit status.
int run_campaign(const CommandOptions& options);
int run_twins(const CommandOptions& options);

// The line to paste that runs this seed again, in sight.
std::string replay_command(const CommandOptions& options, uint64_t seed);

}  // namespace kahuna::sim
