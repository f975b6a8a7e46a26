// The part of `kahuna export` and `kahuna import` for --keyspace. schemas/formats.md describes the files.
#pragma once

#include <span>

#include "kahuna/cli/data/entries.h"
#include "kahuna/cli/data/keyspaces.h"

namespace kahuna::cli {

// `revision` 0 means the newest.
Result<> export_keyspace(KeyspaceClient& client, const std::string& name, const std::string& prefix,
                         int64_t revision, bool as_csv);
// Warns on standard error that a plain export omits the keyspaces.
void warn_of_keyspaces(KeyspaceClient& client);

// Erases the line with which the export of a keyspace begins, and returns its revision. 0: there is no such line.
Result<int64_t> take_revision_line(std::string& text);
// A missing keyspace is created at `revision`. Returns the number of keys written.
// It stops with kTooLarge once the keyspace has `bytes_max`; 0: it has no quota.
Result<size_t> import_keyspace(KeyspaceClient& client, const std::string& name, int64_t revision,
                               std::span<const KeyEntry> entries, bool if_absent,
                               uint64_t bytes_max);

}  // namespace kahuna::cli
