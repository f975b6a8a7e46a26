// Exponential back-off: the delay before a retry doubles from a minimum to a maximum.
#pragma once

#include <algorithm>
#include <utility>

#include "runtime/time.h"

namespace kahuna {

class Backoff {
 public:
  constexpr Backoff(Duration min, Duration max) : min_(min), max_(max), delay_(min) {}

  Duration current() const { return delay_; }
  // Returns the current delay, and doubles the next one.
  Duration next() { return std::exchange(delay_, std::min(delay_ * 2, max_)); }
  void reset() { delay_ = min_; }

 private:
  Duration min_, max_, delay_;
};

}  // namespace kahuna
