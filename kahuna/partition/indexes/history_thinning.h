// Chooses the overwritten records of one key that a save leaves out. Otherwise the engine would
// hold every write of a hot key for the whole retention. One object sees them from the newest.
//
//   HTH1 the last write of each block of versions (format/versions.h) is saved. So every snapshot
//        at a timestamp, or at the start of a block, is complete;
//   HTH2 the newest writes up to a budget are saved, and so is a run of fewer than kRunMin writes;
//   HTH3 a gap replaces each run that is left out, and fails the reads that would show the run.
//
// Replicas save at different moments, so their gaps differ. No command reads an older record.
#pragma once

#include <cstddef>
#include <cstdint>

#include "kahuna/partition/format/versions.h"
#include "kahuna/partition/indexes/head_pool.h"

namespace kahuna::partition {

// The snapshots whose rows a save writes.
enum class Snapshots : uint8_t { kAll, kThinned, kNone };

class HistoryThinning {
 public:
  static constexpr size_t kRunMin = 8, kBudgetBytes = size_t{128} << 10, kRowBytes = 256;

  static bool is_in_run(const Head& head, Timestamp newer) {
    return head.version < newer && head.version > block_start(newer);
  }
  static Head gap_at(const Head& oldest) {
    return {.ordinal = oldest.ordinal,
            .revision = oldest.revision,
            .version = oldest.version,
            .fields = {.type = kHistoryGapType},
            .index = oldest.index};
  }

  // Counts the head. True: the budget is spent.
  bool spend(const Head& head) { return (spent_ += kRowBytes + head.value.size()) > kBudgetBytes; }

 private:
  size_t spent_ = 0;
};

}  // namespace kahuna::partition
