// The lowest fencing tokens and revisions of a restored cluster. Its backup lacks those that the
// old cluster issued later, so both continue from a floor that grows with the time, faster than any
// cluster counts. A fixed jump would repeat numbers when one backup is restored twice.
//
//   RF1 exactly the partitions of a restored cluster have a first token of kTokenFloorMin or more;
//   RF2 tokens stay below 2^53 until 2085, and the revisions of keyspaces below 2^48 until 2094.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "runtime/ids.h"

namespace kahuna::partition {

// A record of meta: the timestamp, in decimal, at which the timeline of a restored cluster begins.
inline constexpr std::string_view kRestoredKey = "__kahuna:restored";

inline constexpr int64_t kTokenFloorMin = int64_t{1} << 50;

constexpr int64_t millis_since_2025(Timestamp time) {
  constexpr int64_t kEpochMs = 1'735'689'600'000;
  return std::max<int64_t>(static_cast<int64_t>(time.value() >> 16) - kEpochMs, 0);
}

inline constexpr int64_t kTokensPerMilli = 4096, kRevisionsPerMilli = 128;

constexpr int64_t token_floor_at(Timestamp time) {
  return kTokenFloorMin + (millis_since_2025(time) * kTokensPerMilli);
}
constexpr int64_t revision_floor_at(Timestamp time) {
  return millis_since_2025(time) * kRevisionsPerMilli;
}

// A partition counts the losses of its ephemeral state, and each loss skips 2^32 tokens. Such steps would outrun the
// floor of the next restore, so in a restored cluster the count is the first token itself, and follows the time.
constexpr Revision first_ephemeral_revision(uint64_t count) {
  return Revision(static_cast<int64_t>(count >= kTokenFloorMin ? count : count << 32));
}
constexpr uint64_t count_after_ephemeral_loss(uint64_t count, Timestamp now) {
  // The count stays a second behind `now`, in case the cluster's clock is ahead of the next restore's. The step
  // covers the tokens of that second, and the floor passes it in less time than an election takes.
  constexpr uint64_t kLag = 1000 * kTokensPerMilli, kStepMin = 64 * kTokensPerMilli;
  if (count < kTokenFloorMin) return count + 1;
  return std::max(count + kStepMin, static_cast<uint64_t>(token_floor_at(now)) - kLag);
}

}  // namespace kahuna::partition
