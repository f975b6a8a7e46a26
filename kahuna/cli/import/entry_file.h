// Reads the entries of a text in pieces. Its memory holds one piece, or the longest entry.
#pragma once

#include <functional>

#include "kahuna/cli/data/entries.h"
#include "kahuna/cli/data/import_file.h"

namespace kahuna::cli {

using EachEntries = std::function<Result<>(std::span<const KeyEntry>)>;

// Calls `each` at least once. Returns the revision in the first line of an exported keyspace, or 0.
// kInvalid names the line.
Result<int64_t> read_entry_file(const ImportFile& file, bool for_keyspace, const EachEntries& each);

}  // namespace kahuna::cli
