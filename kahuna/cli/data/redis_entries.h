// The collections of Redis clients in an export or an import.
#pragma once

#include "kahuna/cli/calls/world.h"
#include "kahuna/cli/data/entries.h"
#include "kahuna/client/client.h"
#include "kahuna/rdb/whole_value.h"
#include "runtime/levels.h"

namespace kahuna::cli {

void set_value(KeyEntry& entry, rdb::WholeValue whole);

// It decides which features an import may use.
Result<SemanticLevel> cluster_level(World& world, client::Client& client);
// Returns the number of keys that were written. With `if_absent`, the others had a value.
Result<size_t> write_entries(World& world, client::Client& client,
                             std::span<const KeyEntry> entries, bool if_absent);

}  // namespace kahuna::cli
