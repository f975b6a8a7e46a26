// Keys that plain listings and watches do not show: those of the databases beyond 0, the state of
// frontends, and the pages of large collections.
//
//   database 1 to 15:  __kahuna:~db · number · ':' · key
//   frontend's state:  __kahuna:~redis: · name
//   page:              __kahuna:~page: · tree, 16 hex digits · page, 8 hex digits · key
//
//   HK1 a page lies behind its key, at the key's position with 00 05 · digits · 00 01 in place of
//       00 01. So no split parts it from its key;
//   HK2 a value names a tree by kTreeBegin and the tree's id, 8 bytes, little-endian. The write
//       that ends this writes page 0 with a deadline, and its expiry removes the pages in steps;
//   HK3 a client that writes pages before the value gives page 0 a time to live. From level 11 on
//       that expiry removes them too, unless the value names their tree.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "kahuna/partition/format/record.h"
#include "runtime/ids.h"

namespace kahuna::partition {

inline constexpr int kDatabases = 16;
inline constexpr std::string_view kDatabasePrefix = "__kahuna:~db";
inline constexpr std::string_view kFrontendStatePrefix = "__kahuna:~redis:";
inline constexpr std::string_view kPagePrefix = "__kahuna:~page:";
// The names above may pass kKeyBytesMax by so much.
inline constexpr size_t kHiddenPrefixBytesMax = 64;

// Types of records (record.h): a key that a flush of its database deletes, and page 0.
inline constexpr uint8_t kFlushableType = 5, kDroppedTreeType = 6;

// Whether a record of that type is a key or a page, or the tombstone of one.
constexpr bool is_type_of_key(uint8_t type) {
  return type == 0 || type == kFlushableType || type == kExpiredType;
}

// The `events` (schemas/keys.fbs) of an eviction, and of import and undo. The Redis frontend defines all others.
inline constexpr std::string_view kEvictedEvent = "\1", kRestoreEvent = "\x0b", kSetEvent = "\x0c";

// The value of every collection begins so. No human-readable text does.
inline constexpr std::string_view kCollectionBegin{"\xff\0kahuna ", 9};
inline constexpr std::string_view kTreeBegin{"\xff\0kahuna tree 1\0", 16};

// Whether the bytes are the stored form of a collection or of a paged string. They are no value for
// a client: a copy of a tree's header, for example, has no pages.
inline bool is_stored_form(std::string_view value) {
  return value.starts_with(kCollectionBegin);
}

// Whether the name has one of the three forms above.
bool is_hidden_name(std::string_view name);

std::string database_key(int database, std::string_view key);
struct DatabaseKey {
  int database = 0;
  std::string_view key;
};
// Any other name counts as a key of database 0.
DatabaseKey split_database(std::string_view name);

// `key` includes the prefix of its database. `page` is below 2^32.
std::string page_key(std::string_view key, uint64_t tree, uint64_t page);
// The tree that a value names.
std::optional<uint64_t> tree_of(std::string_view value);

// The byte behind a tree's id (kahuna/collections/README.md).
inline constexpr size_t kTreeTypeAt = kTreeBegin.size() + sizeof(uint64_t);
inline constexpr char kStringTree = 0, kExpiringHashTree = 6;
inline bool is_tree_of(char type, std::string_view value) {
  return value.size() > kTreeTypeAt && value[kTreeTypeAt] == type && value.starts_with(kTreeBegin);
}

}  // namespace kahuna::partition
