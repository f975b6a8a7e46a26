// The metadata of a key. For now all values are bytes.
#pragma once

#include <cstdint>

#include "runtime/ids.h"

namespace kahuna::partition {

struct Fields {
  LogTime deadline;    // it expires when its clock (downtime.h) is greater; 0: never
  uint64_t lease = 0;  // it is deleted when that lease ends; 0: none
  uint8_t type = 0;    // 0: bytes
  friend bool operator==(const Fields&, const Fields&) = default;
};

// The type of the tombstone of a key that has expired or was evicted, from kExpiryMarkLevel on. Such
// a tombstone has the revision of the last value, so no condition on a revision may match it.
inline constexpr uint8_t kExpiredType = 8;
constexpr bool is_expired(const Fields& fields) {
  return fields.type == kExpiredType;
}

// The write that created the key: its first, or the first after a deletion.
struct Origin {
  Timestamp version;
  Revision revision;
  friend bool operator==(const Origin&, const Origin&) = default;
};

}  // namespace kahuna::partition
