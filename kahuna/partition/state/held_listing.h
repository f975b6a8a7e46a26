// The query that lists held keys (format/held_keys.h), a page at a time. It names a position and no
// partition, so a walk follows splits and merges.
//
//   HLS1 a page may also name keys that are no longer held;
//   HLS2 a page without `after` is empty only if its partition has no such key and no intent that
//        writes one.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "kahuna/partition/format/held_keys.h"
#include "kahuna/partition/state/kinds.h"

namespace kahuna::partition {

inline constexpr CommandKind kListHeld = kind_of(RequestKind::ListHeld);

struct HeldQuery {
  std::string from = {};  // a position in the partition
  Mortal after = {};      // the end of the previous page of this partition
  // Only keys whose own time ends within so many milliseconds. None: all held keys.
  std::optional<int64_t> within_ms = {};
};
std::string encode_held_query(const HeldQuery& query);
std::optional<HeldQuery> decode_held_query(std::string_view body);

struct HeldPage {
  std::vector<std::string> keys;
  std::optional<HeldQuery> next;     // none: the walk has ended
  uint64_t epoch = kAnyImportEpoch;  // of its partition; the default: it is of all partitions
};
std::optional<HeldPage> decode_held_page(std::string_view body);

Result<Answer> read_held_keys(StateMachine& state, const Query& query);

}  // namespace kahuna::partition
