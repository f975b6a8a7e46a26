// Reads the entries of a text in pieces. Its memory holds one piece, or the longest entry.
#pragma once

#include <functional>

#include "kahuna/cli/data/entries.h"
#include "kahuna/cli/data/import_file.h"

namespace kahuna::cli {

using EachEntries = std::function<Result<>(std::span<const KeyEntry>)>;

struct EntryFileHead {
  int64_t revision = 0;           // in the first line of an exported keyspace
  std::set<std::string> ignored;  // as EntryParser::ignored()
};

// Calls `each` at least once. kInvalid names the line.
Result<EntryFileHead> read_entry_file(const ImportFile& file, bool for_keyspace,
                                      const EachEntries& each);

}  // namespace kahuna::cli
