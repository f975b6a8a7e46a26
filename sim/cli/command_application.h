// `kahuna sim --drive`: the search for a seed that breaks an application, and its replay. Drivers
// show what these print, so that all languages report alike.
#pragma once

#include <functional>
#include <memory>
#include <string_view>

#include "sim/application/simulation.h"
#include "sim/cli/command_options.h"

namespace kahuna::sim {

// With this value of --drive, the application is the one of set_own_application().
inline constexpr std::string_view kOwnApplication = "in-process";
void set_own_application(std::function<std::unique_ptr<Application>()> make);

Result<RunReport> run_application(const RunOptions& options);

struct SearchResult {
  int status = 0;
  std::string replay;  // for --replay; empty unless a seed has failed in a way that repeats
};
// Runs twins of the first seeds, or with --twin of all. Then runs the seeds until one fails, and
// minimises its faults. Prints a summary, or the line "replay: TOKEN".
SearchResult search_application(const CommandOptions& options);

}  // namespace kahuna::sim
