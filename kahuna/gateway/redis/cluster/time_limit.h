// The deadline of one attempt. It grows with the keys, pages and bytes that the attempt reads and
// writes, so a script need not declare them. Computation alone earns no time.
#pragma once

#include <algorithm>
#include <functional>
#include <utility>

#include "kahuna/txn/limits.h"

namespace kahuna::gateway::redis {

class TimeLimit {
 public:
  static constexpr Duration kEarnedMax = Duration::seconds(60);
  // Gets the time that was earned so far, and returns the new deadline.
  using Extend = std::function<Time(Duration earned)>;

  // Without `extend` the deadline is fixed.
  explicit TimeLimit(Time deadline, Extend extend = {})
      : deadline_(deadline), extend_(std::move(extend)) {}

  // `waited`: for a read that had a round trip of its own.
  void earn(size_t keys, size_t bytes, Duration waited = {}) {
    keys_ += keys;
    bytes_ += bytes;
    waited_ += std::min(waited, kRoundTripMax);
    delayed_ += std::clamp(waited, kRoundTripMax, kSlowRoundTripMax) - kRoundTripMax;
    if (extend_ && is_large()) deadline_ = extend_(std::min(earned() + delayed_, kEarnedMax));
  }
  // Between the units of a batch: the work of others does not make a unit large.
  void forget_work() {
    keys_ = bytes_ = 0;
    waited_ = {};
  }
  // Smaller work keeps the usual deadline, which the timeouts of clients rely on.
  bool is_large() const { return may_be_large && earned() >= kEarnedMin; }
  bool is_fixed() const { return !extend_; }
  Time deadline() const { return deadline_; }

  bool may_be_large = true;

 private:
  static constexpr Duration kEarnedMin = Duration::millis(500), kRoundTripMax = Duration::millis(5);
  static constexpr Duration kSlowRoundTripMax = Duration::millis(100);

  Duration earned() const { return std::min(txn::time_for(keys_, bytes_) + waited_, kEarnedMax); }

  Time deadline_;
  Extend extend_;
  size_t keys_ = 0, bytes_ = 0;
  Duration waited_;
  // The waits beyond kRoundTripMax. They give time to large work, but make no work large.
  Duration delayed_;
};

}  // namespace kahuna::gateway::redis
