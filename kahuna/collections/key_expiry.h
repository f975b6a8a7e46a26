// Translates between the time to live that Redis clients give a key, and the one that its partition
// stores. They differ for a held key (partition/format/held_keys.h), and for a hash whose fields
// expire.
//
//   KEX1 the stored time of such a hash ends with its last field at the latest. So its partition
//        removes the key, and no listing shows an empty hash;
//   KEX2 its value tells by how much the key's own time outlasts the stored one. So that time runs
//        like any other, also through an outage. Each write sets both again.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "kahuna/partition/format/held_keys.h"
#include "kahuna/partition/format/hidden_keys.h"

namespace kahuna::collections {

using TtlMs = std::optional<int64_t>;  // none: the key does not expire

inline bool has_field_deadlines(std::string_view value) {
  return partition::is_tree_of(partition::kExpiringHashTree, value);
}
// False: the stored time is the key's own.
inline bool needs_translation(std::string_view value, TtlMs stored_ms) {
  return partition::is_held_ttl(stored_ms.value_or(0)) || has_field_deadlines(value);
}

struct OwnExpiry {
  TtlMs ttl_ms;  // 1 at least
  bool is_held = false;
  bool is_due = false;  // the key's own time is over
  bool has_expired_fields = false;
  bool is_emptied = false;  // all its fields have expired

  // The partition has yet to remove it.
  bool is_absent() const { return is_emptied || (is_due && !is_held); }
};
OwnExpiry own_expiry(std::string_view value, TtlMs stored_ms, int64_t now_ms);

// Returns the time to store for a key that is not held, and writes `own_ms` into the value (KEX2).
TtlMs stored_ttl(std::string& value, TtlMs own_ms, int64_t now_ms);

}  // namespace kahuna::collections
