// The deadline of a request, which is set once and travels with the request. Its sender stops waiting
// at end(). Every wait for other requests ends a margin earlier, and no write begins later. So a
// write that has begun can finish, and the sender of any other learns in time that nothing was done.
//
// For example, a put with a timeout of 10 s arrives at 0 s, waits 4 s for admission, and is forwarded.
// The leader gets the remaining 6 s and the same margin of 1 s. If a transaction has locked the key,
// the leader refuses the put at 9 s.
#pragma once

#include <algorithm>

#include "runtime/time.h"

namespace kahuna {

class Deadline {
 public:
  // A node keeps no request for longer. Its sender may send it again.
  static constexpr Duration kTimeoutMax = Duration::seconds(300);

  Deadline() = default;  // none is set; it counts as passed
  Deadline(Time began, Duration timeout) : Deadline(began, timeout, margin(timeout)) {}
  Deadline(Time began, Duration timeout, Duration margin)
      : end_(began + timeout), margin_(std::min(margin, timeout)) {}

  // The usual one: a tenth of the timeout, between 20 ms and one second, and at most half of it.
  static constexpr Duration margin(Duration timeout) {
    return std::min(std::clamp(timeout / 10, Duration::millis(20), Duration::seconds(1)),
                    timeout / 2);
  }

  explicit operator bool() const { return end_ != Time(); }
  Duration margin() const { return margin_; }
  Time end() const { return end_; }
  Time end_of_wait() const { return end_ - margin_; }
  // For a wait that also has a limit of its own.
  Time end_of_wait(Time now, Duration longest) const {
    return std::min(end_of_wait(), now + longest);
  }
  // Both are positive, so they can be the timeout of another request.
  Duration left(Time now) const { return std::max(end_ - now, Duration::millis(1)); }
  Duration left_to_wait(Time now) const {
    return std::max(end_of_wait() - now, Duration::millis(1));
  }

  void extend(Duration by) { end_ = end_ + by; }
  void extend_to(Time end) { end_ = std::max(end_, end); }

 private:
  Time end_;
  Duration margin_;
};

}  // namespace kahuna
