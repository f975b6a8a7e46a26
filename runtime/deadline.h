// The deadline of a request at the node that serves it. The sender stops waiting at end(). Every wait
// of the request ends a margin earlier, so that the sender learns in time that nothing was done.
#pragma once

#include <algorithm>

#include "runtime/time.h"

namespace kahuna {

class Deadline {
 public:
  Deadline() = default;  // it has passed
  Deadline(Time received, Duration timeout) : end_(received + timeout), margin_(margin(timeout)) {}

  // A tenth of the timeout, between 20 ms and one second, and at most half of the timeout.
  static constexpr Duration margin(Duration timeout) {
    return std::min(std::clamp(timeout / 10, Duration::millis(20), Duration::seconds(1)),
                    timeout / 2);
  }

  Time end() const { return end_; }
  Time end_of_wait() const { return end_ - margin_; }
  // For a wait that also has a limit of its own.
  Time end_of_wait(Time now, Duration longest) const {
    return std::min(end_of_wait(), now + longest);
  }
  void extend(Duration by) { end_ = end_ + by; }

 private:
  Time end_;
  Duration margin_;
};

}  // namespace kahuna
