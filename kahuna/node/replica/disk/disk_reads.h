// Keeps a loop from waiting for the disk. A read first uses the caches alone (engine/cached_reads.h). If it misses,
// workers fetch the rows while the loop goes on, and the caller repeats the read.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "kahuna/engine/cached_reads.h"
#include "kahuna/node/replica/disk/stall_detector.h"
#include "runtime/host.h"
#include "runtime/timer.h"

namespace kahuna::node {

class DiskReads {
 public:
  // A read that has missed so often waits for the disk, because the caches cannot hold its rows.
  static constexpr uint8_t kMissesMax = 12;

  DiskReads(Host& host, StallDetector& stalls)
      : workers_(host.readers ? *host.readers : *host.offload),
        clock_(*host.clock),
        stalls_(stalls) {}

  // Calls `read`. False: it has missed, so its result is void and it must have changed nothing. `again` then runs
  // in a later turn, unless the loop ends. `misses` starts at 0, and the caller keeps it for the next attempt.
  template <class Read, class Again>
  bool attempt(uint8_t& misses, Read read, Again again) {
    if (misses == kMissesMax) {
      SOMETIMES(read_waits_for_the_disk_at_last);
      ++waits_;
      read();
    } else if (auto fetches = cached(read); !fetches.empty()) {
      ++misses;
      fetch(std::move(fetches), std::move(again));
      return false;
    }
    misses = 0;
    return true;
  }

  uint64_t fetches() const { return fetches_; }
  uint64_t waits() const { return waits_; }

 private:
  using Fetches = std::vector<engine::CachedReads::Fetch>;

  template <class Read>
  static Fetches cached(Read& read) {
    engine::CachedReads reads;
    read();
    return reads.take_fetches();
  }
  void fetch(Fetches fetches, Callback<void()> done) {
    SOMETIMES(read_goes_to_a_worker);
    fetches_ += fetches.size();
    auto left =
        std::make_shared<std::pair<size_t, Callback<void()>>>(fetches.size(), std::move(done));
    stalls_.begin(DiskOperation::kStoreRead, clock_.now());
    for (auto& each : fetches)
      workers_.run(std::move(each), lifetime_.guard([this, left, since = clock_.now()] {
        if (--left->first > 0) return;
        stalls_.end(DiskOperation::kStoreRead, since);
        left->second();
      }));
  }

  Offload& workers_;
  Clock& clock_;
  StallDetector& stalls_;
  uint64_t fetches_ = 0, waits_ = 0;
  Lifetime lifetime_;
};

}  // namespace kahuna::node
