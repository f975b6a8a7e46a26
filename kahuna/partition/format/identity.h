// The identity of a record. A transaction without a snapshot validates it beside the revision,
// because a change of the time to live keeps the revision, and all absent keys have the revision -1.
//
// The formulas are part of the wire and log format. A client computes the identity of a key without
// a deadline, and receives that of any other key. 0 is no identity, and matches every record.
#pragma once

#include <cstdint>

#include "runtime/ids.h"

namespace kahuna::partition {

// `last` is the revision of the key's tombstone, or -1.
constexpr uint64_t identity_of_absent(Revision last) {
  return static_cast<uint64_t>(last.value()) + 2;
}

// The lease and the type of a key change only with its revision. deadline_shifts.h has the shift.
constexpr uint64_t identity_of(Timestamp version, LogTime deadline = {}, uint64_t shift_ms = 0) {
  constexpr uint64_t kOdd = 0x9e3779b97f4a7c15;
  return version.value() + (deadline ? (deadline.value() - shift_ms) * kOdd : 0);
}

// The checksum of a range (add_to_sum() of position.h).
struct RangeSum {
  uint64_t value = 0;
  bool has_identities = false;
};

}  // namespace kahuna::partition
