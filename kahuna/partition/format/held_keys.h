// Held keys: the keys of an import that follows a Redis. The source decides when they end, so until
// the cut-over they neither expire nor are evicted.
//
//   HLD1 the stored time to live of a held key lies beyond the longest one that a client can give.
//        It is the key's own time plus kHeldOffsetMs, or kHeldForEverMs;
//   HLD2 so a write that keeps the time to live keeps the hold, and one that sets it ends the hold;
//   HLD3 a partition's index of deadlines lists its held keys, in the order of their own deadlines;
//   HLD4 each partition has an *import epoch*, which only rises. A snapshot takes the next even
//        epoch, and a cut-over the next odd one. While the epoch is even, only an importer writes
//        held keys. An importer with a lower epoch writes nothing, so its late batches are harmless.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

namespace kahuna::partition {

inline constexpr int64_t kYearMs = int64_t{365} * 86'400'000;
inline constexpr int64_t kOwnTtlMsMax = 100 * kYearMs;
// The gaps of ten years outlast any import. The largest value fits a Duration.
inline constexpr int64_t kHeldMsMin = 110 * kYearMs, kHeldOffsetMs = 120 * kYearMs,
                         kHeldForEverMsMin = 230 * kYearMs, kHeldForEverMs = 240 * kYearMs;

// Of a transaction that validates the import's state, and so needs no epoch.
inline constexpr uint64_t kAnyImportEpoch = UINT64_MAX;
// 0: no import has reached the partition.
constexpr bool is_following(uint64_t epoch) {
  return epoch != 0 && epoch % 2 == 0;
}

constexpr bool is_held_ttl(int64_t stored_ms) {
  return stored_ms > kHeldMsMin;
}

// `own_ms` may be over. None: the key does not expire.
constexpr int64_t held_ttl_ms(std::optional<int64_t> own_ms) {
  return own_ms ? kHeldOffsetMs + std::clamp<int64_t>(*own_ms, 0, kOwnTtlMsMax) : kHeldForEverMs;
}

// The inverse. Zero or less: the key's own time is over.
constexpr std::optional<int64_t> own_ttl_ms(int64_t held_ms) {
  if (held_ms > kHeldForEverMsMin) return std::nullopt;
  return std::min(held_ms - kHeldOffsetMs, kOwnTtlMsMax);
}

}  // namespace kahuna::partition
