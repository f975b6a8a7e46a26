// Compares one key of the source with that of the cluster. Only what Redis replicates counts: not the
// order of a hash or a set, a HyperLogLog's cached count, or a stream's idle times and counts of reads.
#pragma once

#include <optional>
#include <string>

#include "kahuna/rdb/whole_value.h"

namespace kahuna::follow {

// A time to live begins with its commit, and stands still while a partition has no leader.
inline constexpr int64_t kDeadlineToleranceMs = 30'000;

struct ComparedKey {
  rdb::WholeValue value;
  std::optional<int64_t> expires_ms;  // since 1970
};

// Empty: they are equal. A missing key is null. A key or a field that expires by `optional_until_ms`
// may be missing on either side.
std::string first_difference(ComparedKey* source, ComparedKey* copy, int64_t now_ms,
                             int64_t optional_until_ms);

}  // namespace kahuna::follow
