// The collections of Redis clients in an export or an import.
#pragma once

#include "kahuna/cli/calls/world.h"
#include "kahuna/cli/data/entries.h"
#include "kahuna/client/client.h"

namespace kahuna::cli {

// Replaces the entry's stored value by the elements that it had at that time.
Result<> read_collection(World& world, client::Client& client, Timestamp at, KeyEntry& entry);
// Gives a small collection its stored value in place of its elements, so that a batch can take it.
void flatten_if_small(KeyEntry& entry);
// False: `if_absent`, and the key has a value.
Result<bool> write_collection(World& world, client::Client& client, const KeyEntry& entry,
                              bool if_absent);

}  // namespace kahuna::cli
