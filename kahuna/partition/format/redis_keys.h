// The keys of Redis clients beyond database 0, and the pages of large collections. Listings and
// watches of other clients do not show them.
//
//   database 1 to 15:  __kahuna:~db · number · ':' · key
//   frontend's state:  __kahuna:~redis: · name
//   page:              __kahuna:~page: · tree, 16 hex digits · page, 8 hex digits · key
//
//   RKY1 a page lies behind its key, at the key's position with 00 05 · digits · 00 01 in place of
//        00 01. So no split parts it from its key;
//   RKY2 a value names a tree by kTreeBegin and the tree's id, 8 bytes, little-endian. The write
//        that ends this writes page 0 with a deadline, and its expiry removes the pages in steps.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "runtime/ids.h"

namespace kahuna::partition {

inline constexpr SemanticLevel kRedisLevel{8};
inline constexpr int kDatabases = 16;
inline constexpr std::string_view kDatabasePrefix = "__kahuna:~db";
inline constexpr std::string_view kRedisStatePrefix = "__kahuna:~redis:";
inline constexpr std::string_view kPagePrefix = "__kahuna:~page:";
// The names above may pass kKeyBytesMax by so much.
inline constexpr size_t kRedisPrefixBytesMax = 64;

// Types of records (record.h): a key whose last write came from a Redis client, and page 0.
inline constexpr uint8_t kRedisType = 5, kDroppedTreeType = 6;

// The value of every collection begins so. No human-readable text does.
inline constexpr std::string_view kCollectionBegin{"\xff\0kahuna ", 9};
inline constexpr std::string_view kTreeBegin{"\xff\0kahuna tree 1\0", 16};

// Whether the name has one of the three forms above.
bool is_redis_name(std::string_view name);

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

}  // namespace kahuna::partition
