// A key with the pages of its collection (partition/format/hidden_keys.h). The partition may still be removing
// the pages of the old tree, so a collection comes back as a new tree: first its pages, and then the
// value that names them (importer/key_writer.h).
#pragma once

#include <map>

#include "kahuna/importer/page_store.h"
#include "kahuna/undo/source.h"

namespace kahuna::undo {

struct StoredKey {
  Record record;
  std::map<uint32_t, std::string> pages;
};

class PagesOfKey final : public importer::Pages {
 public:
  explicit PagesOfKey(const StoredKey& key) : key_(key) {}
  Result<Page> first_from(uint64_t number) override;

 private:
  const StoredKey& key_;
};

// Skips the pages of other trees. nullopt: the end.
Result<std::optional<StoredKey>> next_key(Suspend s, Cursor& cursor);
// Ignores the ids of trees.
bool has_same_value(const StoredKey& one, const StoredKey& other);
// The value, with that id if it names a tree.
std::string with_tree(std::string value, uint64_t tree);

}  // namespace kahuna::undo
