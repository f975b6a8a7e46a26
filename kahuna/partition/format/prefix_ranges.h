// A *prefix range* stands for the names that a listing has read. Their keys lie in all partitions,
// so it is no range of positions. It has the form of one, and so goes through the reads, claims,
// reservations and barriers of transactions.
//
//   from: 00 03 · the prefix, escaped as in a position
//   to:   from · ff ff, or from · ff fe if only the keys of Redis in database 0 count
//
//   PRX1 it covers the keys that a listing of its prefix may show;
//   PRX2 a read of it holds while the same names exist. Their values do not count;
//   PRX3 no log entry has one. A coordinator validates it, in every partition.
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "kahuna/partition/format/position.h"

namespace kahuna::partition {

inline constexpr std::string_view kPrefixRangeMark("\0\3", 2);
inline constexpr size_t kBytesBeforeName = 10;  // of a user's position

inline std::pair<std::string, std::string> prefix_range(std::string_view prefix,
                                                        bool of_redis = false) {
  const std::string from =
      std::string(kPrefixRangeMark) + position_in({}, prefix).substr(kBytesBeforeName);
  return {from, from + (of_redis ? "\xff\xfe" : "\xff\xff")};
}

inline bool is_prefix_range(std::string_view from) {
  return from.starts_with(kPrefixRangeMark);
}

inline bool is_prefix_range_of_redis(std::string_view to) {
  return is_prefix_range(to) && to.ends_with('\xfe');
}

inline std::string prefix_of_range(std::string_view from) {
  return key_of(position_of_hash(0).append(from.substr(kPrefixRangeMark.size())).append("\0\1", 2));
}

// For a range of either kind. It also covers the keys of other protocols.
inline bool range_covers(std::string_view from, std::string_view to, std::string_view position) {
  if (!is_prefix_range(from)) return from <= position && position < to;
  if (position.size() < kBytesBeforeName + 2 || !position.starts_with(user_positions()))
    return false;
  const std::string_view prefix = from.substr(kPrefixRangeMark.size()),
                         name = position.substr(kBytesBeforeName);
  // Leases and the locks of ephemeral keys begin with a byte 00 that is not escaped.
  if (name[0] == '\0' && name[1] != '\xff') return false;
  return name.starts_with(prefix) &&
         (prefix.starts_with(kNamedPrefix) || !name.starts_with(kNamedPrefix));
}

}  // namespace kahuna::partition
