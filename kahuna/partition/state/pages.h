// The partition's part in the pages of collections (hidden_keys.h): patches, and the removal of the
// pages of dropped trees.
#pragma once

#include <string>
#include <string_view>

#include "kahuna/partition/state/change.h"

namespace kahuna::partition {

// A patch replaces the middle of a value: length of the kept start u32 · of the kept end u32 · bytes.
std::string make_patch(std::string_view before, std::string_view after);
// Any bytes are a patch. The result has at most kValueBytesMax.
std::string patched(std::string_view before, std::string_view patch);

// The key at that position no longer names the tree (HK2).
Result<> drop_tree(Change& change, std::string_view position, uint64_t tree);
// Whether the position is that of a page 0, at a level that knows HK3.
bool marks_staged_tree(std::string_view position, SemanticLevel level);
// Page 0 at that position has expired. Adds the removed bytes to `work`, which all calls of one
// entry share.
Result<> remove_pages(Change& change, const std::string& position, size_t& work);

}  // namespace kahuna::partition
