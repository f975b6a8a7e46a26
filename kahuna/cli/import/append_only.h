// The import of Redis' append-only files. It replays them as a followed Redis, and then cuts over. So a
// key whose time ends between two of its commands stays, as when Redis loads them.
#pragma once

#include <string>
#include <vector>

#include "kahuna/cli/calls/calls.h"

namespace kahuna::cli {

// Returns the exit status, which is kNegative if a key or a command is left out. A dry run only checks
// the files.
int import_append_only(World& world, const ConnectOptions& connect,
                       const std::vector<std::string>& paths, bool is_dry);

}  // namespace kahuna::cli
