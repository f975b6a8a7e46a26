// What belonged to a process that was just killed: the kernel frees its port and its lock some
// milliseconds after it is gone, later still when it used io_uring. So a quick restart waits.
#pragma once

#include "runtime/fiber.h"

namespace kahuna::node {

inline constexpr Duration kFreedWithin = Duration::seconds(2);
inline constexpr Duration kFreedCheck = Duration::millis(10);

// Repeats `attempt`, which returns a Result, while that is kInUse and might still be freed.
template <class Attempt>
auto once_free(Suspend s, Attempt attempt) {
  Clock& clock = s.fibers().clock();
  const Time end = clock.now() + kFreedWithin;
  for (;;) {
    auto result = attempt();
    if (result || result.error().code != ErrorCode::kInUse || clock.now() >= end) return result;
    s.sleep_until(clock.now() + kFreedCheck);
  }
}

}  // namespace kahuna::node
