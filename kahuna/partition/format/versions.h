// The meaning of a version's lowest seven bits, from kUniqueVersionsLevel on. A *block* is the 128
// numbers that differ only in these bits.
//
//   0         a timestamp, or a snapshot that every partition can read
//   1 to 121  odd: a version that names one write of its key. Even: the snapshot above that version
//   124       the *unusable* version. No write has it, and clients get it in place of a shared one
//   125, 127  *shared* versions. Writes get them while no other version is free
//
// The unusable version lies just below the one that it replaces. So it still gives the time of the
// write, a watch from it misses nothing, and its client's next write comes later.
#pragma once

#include <cstdint>
#include <string>

#include "kahuna/partition/format/record.h"
#include "runtime/error.h"
#include "runtime/ids.h"

namespace kahuna::partition {

inline constexpr unsigned kVersionBitsBelowMs = 16;  // kahuna/txn/timeline.h
inline constexpr uint64_t kVersionBlock = 128;
inline constexpr uint64_t kLastUniqueOffset = 121, kUnusableOffset = 124, kSharedOffset = 125;

constexpr Timestamp block_start(Timestamp version) {
  return Timestamp(version.value() / kVersionBlock * kVersionBlock);
}
constexpr Timestamp next_block(Timestamp version) {
  return Timestamp(block_start(version).value() + kVersionBlock);
}
constexpr bool is_shared_version(Timestamp version) {
  return version.value() % kVersionBlock >= kSharedOffset && version > kTimelineBegins;
}
constexpr bool is_unusable_version(Timestamp version) {
  return version.value() % kVersionBlock == kUnusableOffset && version > kTimelineBegins;
}
// The highest unusable version up to `version`. One from before the timeline stays as it is.
constexpr Timestamp unusable_version(Timestamp version) {
  if (version <= kTimelineBegins) return version;
  return Timestamp(version.value() - ((version.value() - kUnusableOffset) % kVersionBlock));
}

inline std::unexpected<Error> refuse_unusable(Timestamp version) {
  return fail(ErrorCode::kInvalid,
              "the version " + std::to_string(version.value()) +
                  " is unusable: no version was free for its write, so it may name several writes; "
                  "read the key again, or use its revision");
}

// A tombstone of this type stands for writes that were not saved (indexes/history_thinning.h).
inline constexpr uint8_t kHistoryGapType = 7;
constexpr bool is_history_gap(const Fields& fields) {
  return fields.type == kHistoryGapType;
}

inline std::unexpected<Error> refuse_history_gap(Timestamp gap) {
  return fail(ErrorCode::kInvalid,
              "a key was written too often around that version to keep each write; the nearest "
              "complete versions are " +
                  std::to_string(block_start(gap).value()) + " and " +
                  std::to_string(next_block(gap).value()));
}

}  // namespace kahuna::partition
