// The locks of ephemeral keys lie in the same tables as those of persistent keys, at positions that
// no key has. So one claim takes both kinds, in one order.
#pragma once

#include <string>
#include <string_view>

namespace kahuna::txn {

inline constexpr size_t kSpacePrefixBytes = 10;  // kahuna/partition/format/position.h
// Inside a key, 00 is followed by FF or 01.
inline constexpr std::string_view kEphemeralMark("\0\4", 2);

// An empty position stays empty.
inline std::string ephemeral_lock_position(std::string position) {
  if (position.size() >= kSpacePrefixBytes) position.insert(kSpacePrefixBytes, kEphemeralMark);
  return position;
}

}  // namespace kahuna::txn
