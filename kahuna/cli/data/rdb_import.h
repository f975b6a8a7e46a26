// The part of `kahuna import` for an RDB file of Redis.
#pragma once

#include "kahuna/cli/calls/calls.h"
#include "kahuna/cli/data/import_file.h"

namespace kahuna::cli {

struct RdbImportOptions {
  bool if_absent = false, is_dry = false, persists_fields = false, evicts = false;
};

// Returns the exit status, which is kNegative if a key is left out.
int import_rdb(World& world, const ConnectOptions& connect, const ImportFile& file,
               RdbImportOptions options);

}  // namespace kahuna::cli
