// Whether a sparse client or a bulk load (flow.h) was active lately, on this node or on another.
// All loops of a node share it, because the load of one loop or node delays the others at the
// journals and the links.
#pragma once

#include <atomic>
#include <cstdint>

#include "runtime/time.h"

namespace kahuna::node {

// A flag that stays set for a second. Any thread may use it.
class RecentFlag {
 public:
  static constexpr Duration kLasts = Duration::seconds(1);

  bool is_set(Time now) const { return now.nanos() < until_.load(std::memory_order_relaxed); }
  // Writes seldom, since all loops read the flag for each request.
  void set(Time now) {
    if (!is_set(now + (kLasts * 9 / 10)))
      until_.store((now + kLasts).nanos(), std::memory_order_relaxed);
  }

 private:
  std::atomic<int64_t> until_ = 0;
};

class SparseClients {
 public:
  static constexpr Duration kPollInterval = RecentFlag::kLasts / 5;

  bool is_active(Time now) const { return here.is_set(now) || elsewhere.is_set(now); }
  // True for one caller in each interval, which then asks the other nodes (sparse_poll.h).
  bool take_poll(Time now) {
    int64_t due = next_poll_.load(std::memory_order_relaxed);
    return now.nanos() >= due && !here.is_set(now) &&
           next_poll_.compare_exchange_strong(due, (now + kPollInterval).nanos());
  }

  RecentFlag here, elsewhere, bulk_load;

 private:
  std::atomic<int64_t> next_poll_ = 0;
};

}  // namespace kahuna::node
