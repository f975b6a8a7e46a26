// Paces the expiry commands of one loop, so that a mass expiry leaves the loop to clients.
//
// Steps are small, and a late loop does not make up for missed ones. So a turn of the loop begins
// one full step at most. A step grows with the deadlines that clients add to a backlog, so expiry
// keeps up with any rate of writes. A loop without requests takes large steps.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "runtime/time.h"

namespace kahuna::node {

class ExpiryPace {
 public:
  static constexpr size_t kStepKeys = 24, kStepKeysMax = 500, kOwedMax = 16 * kStepKeysMax;
  static constexpr Duration kIdleAfter = Duration::millis(100);

  void on_request(Time now) { idle_from_ = now + kIdleAfter; }
  // Clients have added so many deadlines to a backlog. Each key also leaves a tombstone to expire.
  void on_deadlines(size_t count) { owed_ = std::min(owed_ + (2 * count), kOwedMax); }

  // No step begins earlier.
  Time next_step() const { return next_step_; }
  // The most keys that a step may name now. `is_alone`: no other partition waits for a step.
  size_t step_keys(Time now, bool is_alone) const;
  // `fetches` counts the loop's reads from the disk since its start. Recent ones slow the pace.
  void on_step(size_t keys, Time now, uint64_t fetches = 0);

 private:
  Time idle_from_, next_step_;
  uint64_t fetches_ = 0;  // at the last step
  size_t owed_ = 0;       // keys that do not delay the next step
};

}  // namespace kahuna::node
