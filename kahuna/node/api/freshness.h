// The age of a node's last timestamp (TSP3 and TSP4 of clock/timestamps.h). All loops share it, as
// they share the timestamp itself (high_water.h).
#pragma once

#include <atomic>

#include "runtime/time.h"

namespace kahuna::node {

struct Freshness {
  std::atomic<Time> stale_at = Time();    // from then on a write waits for a timestamp
  std::atomic<Time> written_at = Time();  // the last write, to within kTimestampFreshness
  std::atomic<bool> is_kept = false;      // some loop refreshes the timestamp
};

}  // namespace kahuna::node
