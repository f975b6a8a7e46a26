// Copies keys and sequences from a running Kahuna for .NET, through its REST routes.
#pragma once

#include <string>
#include <vector>

#include "kahuna/cli/calls/calls.h"

namespace kahuna::cli {

struct DotnetImportOptions {
  std::string url;        // of one node, or of several with commas
  std::string ca_bundle;  // may be empty
  std::vector<std::string> prefixes;
  bool copies_sequences = false, if_absent = false, is_dry = false;
  bool are_buckets_complete = false;  // the user knows of no bucket that the import may miss
};

// Returns the exit status, which is kNegative if a key or a sequence is left out, or may be.
int import_dotnet(World& world, const ConnectOptions& connect, const DotnetImportOptions& options);

}  // namespace kahuna::cli
