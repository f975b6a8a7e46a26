// Where a key lives: one ordered space for all keys of all tenants. Clients route by it,
// too, so this header needs nothing of the folder.
//
//   hash-routed (default): tenant · 01 · hash64(space), 8 bytes big endian · key
//   range-routed:          tenant · 02 · key            (not used yet)
//   meta:                  tenant · 00 · key          (keys that begin with __kahuna:, but not __kahuna:~)
//
// tenant is a varint, 0 today (one zero byte). A key's space is its text before the last '/', or
// the whole key when there is none; so a bucket is contiguous.
//
// The key part is escaped so that positions order as keys do and no position is a prefix of
// another: byte 00 becomes 00 FF, and the position ends with 00 01.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace kahuna::partition {

// Keys that begin so are the product's own and live in the meta partition.
inline constexpr std::string_view kReservedPrefix = "__kahuna:";
// ... but for these, which lie among the keys of users: what users name and is no key, such as a lock. A
// listing shows them only if its prefix begins so.
inline constexpr std::string_view kNamedPrefix = "__kahuna:~";
inline constexpr std::string_view kLockPrefix = "__kahuna:~lock:";
inline constexpr std::string_view kSequencePrefix = "__kahuna:~seq:";

// Whether a quota on the prefix concerns that key. The empty prefix does not concern reserved names.
inline bool lies_below(std::string_view name, std::string_view prefix) {
  return name.starts_with(prefix) &&
         (!name.starts_with(kReservedPrefix) || prefix.starts_with(kReservedPrefix));
}

// Pages of collections (hidden_keys.h) have so many digits between their prefix and their key.
inline constexpr size_t kPageDigits = 24, kTreeDigits = 16;
// The key in the name of a page; empty: it is no page.
std::string_view owner_of_page(std::string_view name);
// If the position is that of a page: the length of its key's position. Otherwise 0.
size_t owner_bytes_of_page(std::string_view position);

std::string_view space_of(std::string_view key);
std::string position_of(std::string_view key);
// The same, in the memory of `position`.
void assign_position(std::string_view key, std::string& position);
// The key inside a position made by position_of; empty when malformed.
std::string key_of(std::string_view position);
// Whether it is the position of a key outside the meta partition.
bool is_user_key(std::string_view position);
// Positions of every key whose space is `space`: [start, end).
struct PositionRange {
  std::string start, end;
};
PositionRange positions_of_space(std::string_view space);

// Where a key would lie among those of that space, whatever its own: it and all that begin with it are
// there or behind.
std::string position_in(std::string_view space, std::string_view key);

// Adds a key to the sum of those before it in a range: two ranges with the same keys, revisions and
// identities (identity.h) have the same.
uint64_t add_to_sum(uint64_t sum, std::string_view key, int64_t revision, uint64_t identity = 0);

// The first position of that hash, of those that are hash-routed.
std::string position_of_hash(uint64_t hash);
// The first position that belongs to users; before it lies what the product records for itself.
std::string_view user_positions();

// The first position of the space in which `position` lies. Ephemeral keys and leases are routed by it, so a
// boundary inside a bucket does not part them.
std::string_view space_start(std::string_view position);
// The first position of a space at or behind `boundary`.
std::string next_space_start(std::string_view boundary);

// Whether a partition may begin there: at the start of a space, or just before a key.
bool is_boundary(std::string_view position);
// The boundary just before a key. "BUCKET/" and a key without '/' name the start of their space.
std::string boundary_before(std::string_view key);

}  // namespace kahuna::partition
