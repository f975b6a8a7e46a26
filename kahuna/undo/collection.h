// A key with the pages of its collection (partition/format/hidden_keys.h). The partition may still be removing
// the pages of the old tree, so a collection comes back as a new tree: first its pages, and then the
// value that names them.
#pragma once

#include <map>

#include "kahuna/client/client.h"
#include "kahuna/undo/source.h"

namespace kahuna::undo {

struct StoredKey {
  Record record;
  std::map<uint32_t, std::string> pages;
};

// Skips the pages of other trees. nullopt: the end.
Result<std::optional<StoredKey>> next_key(Suspend s, Cursor& cursor);
// Ignores the ids of trees.
bool has_same_value(const StoredKey& one, const StoredKey& other);
// 0: no deadline.
uint64_t ttl_ms_of(const Record& record, Time now);
// `present` is the key's record in the snapshot `at`. False: the key has changed since.
Result<bool> write_tree(Suspend s, client::Client& client, const StoredKey& past,
                        const Record& present, Timestamp at);

}  // namespace kahuna::undo
