#include "kahuna/undo/collection.h"

#include <charconv>
#include <cstring>

#include "kahuna/partition/format/hidden_keys.h"

namespace kahuna::undo {
namespace {

void add_if_its_page(StoredKey& stored, Record page) {
  const std::optional<uint64_t> tree = partition::tree_of(stored.record.value);
  if (!tree || !page.is_alive) return;
  const std::string name = partition::key_of(page.position);
  const char* digits = &name[partition::kPagePrefix.size()];
  uint32_t number = 0;
  std::from_chars(digits + partition::kTreeDigits, digits + partition::kPageDigits, number, 16);
  if (number != 0 &&
      name == partition::page_key(partition::key_of(stored.record.position), *tree, number))
    stored.pages[number] = std::move(page.value);
}

}  // namespace

Result<std::optional<StoredKey>> next_key(Suspend s, Cursor& cursor) {
  std::optional<StoredKey> stored;
  for (;;) {
    ASSIGN_OR_RETURN(const Record* next, cursor.peek(s));
    const bool is_page = next && partition::owner_bytes_of_page(next->position) > 0;
    if (!next || (stored && !is_page)) return stored;
    Record record = cursor.take();
    if (stored)
      add_if_its_page(*stored, std::move(record));
    else if (!is_page)
      stored = {std::move(record)};
  }
}

bool has_same_value(const StoredKey& one, const StoredKey& other) {
  const std::string_view left = one.record.value, right = other.record.value;
  const bool are_trees = partition::tree_of(left) && partition::tree_of(right);
  const size_t from = are_trees ? partition::kTreeBegin.size() + sizeof(uint64_t) : 0;
  return left.substr(from) == right.substr(from) && one.pages == other.pages;
}

std::string with_tree(std::string value, uint64_t tree) {
  if (partition::tree_of(value))
    std::memcpy(&value[partition::kTreeBegin.size()], &tree, sizeof tree);
  return value;
}

Result<importer::Pages::Page> PagesOfKey::first_from(uint64_t number) {
  auto page = number > UINT32_MAX ? key_.pages.end()
                                  : key_.pages.lower_bound(static_cast<uint32_t>(number));
  while (page != key_.pages.end() && page->second.empty()) ++page;
  return page == key_.pages.end() ? Page() : Page{page->first, page->second};
}

}  // namespace kahuna::undo
