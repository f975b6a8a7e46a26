// Waits for the port or directory lock of a killed process, so that a quick restart succeeds. The kernel frees them
// some milliseconds after the process is gone, and later still if it used io_uring.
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
