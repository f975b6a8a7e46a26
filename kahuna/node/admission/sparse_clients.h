// Whether a modest client or a bulk load was active lately, on this node or on another. All loops of a node share
// it, because the load of one loop or node delays the others at the journals and the links.
#pragma once

#include <atomic>
#include <cstdint>

#include "runtime/time.h"

namespace kahuna::node {

class ModestClients {
 public:
  static constexpr Duration kMemory = Duration::seconds(1);
  static constexpr Duration kPollInterval = Duration::millis(200);

  void note_here(Time now) { extend(here_until_, now); }
  void note_elsewhere(Time now) { extend(elsewhere_until_, now); }
  bool is_active_here(Time now) const {
    return now.nanos() < here_until_.load(std::memory_order_relaxed);
  }
  bool is_active(Time now) const {
    return is_active_here(now) || now.nanos() < elsewhere_until_.load(std::memory_order_relaxed);
  }
  void note_bulk_load(Time now) { extend(bulk_until_, now); }
  bool has_bulk_load(Time now) const {
    return now.nanos() < bulk_until_.load(std::memory_order_relaxed);
  }
  // True for one caller in each interval, which then asks the other nodes.
  bool take_poll(Time now) {
    int64_t due = next_poll_.load(std::memory_order_relaxed);
    return now.nanos() >= due && !is_active_here(now) &&
           next_poll_.compare_exchange_strong(due, (now + kPollInterval).nanos());
  }

 private:
  // Writes seldom, since all loops read the value for each request.
  static void extend(std::atomic<int64_t>& until, Time now) {
    if (until.load(std::memory_order_relaxed) < (now + kMemory * 9 / 10).nanos())
      until.store((now + kMemory).nanos(), std::memory_order_relaxed);
  }

  std::atomic<int64_t> here_until_ = 0, elsewhere_until_ = 0, bulk_until_ = 0, next_poll_ = 0;
};

}  // namespace kahuna::node
