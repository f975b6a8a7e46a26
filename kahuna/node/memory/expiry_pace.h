// Paces the expiry commands of one loop, so that a mass expiry leaves the loop to clients.
//
// The partitions take turns with small steps. A step grows with the writes since the last one, so expiry keeps up
// with any rate of writes. A loop without requests does not pace.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "kahuna/node/memory/expiry.h"
#include "runtime/time.h"

namespace kahuna::node {

class ExpiryPace {
 public:
  static constexpr size_t kStepKeys = 48;
  static constexpr Duration kKeyInterval = Duration::micros(40), kIdleAfter = Duration::millis(100);

  void on_request(Time now) { idle_from_ = now + kIdleAfter; }
  // An entry other than an expiry has written so many records.
  void on_writes(size_t records, Time now) {
    if (now < next_turn_) owed_ += 2 * records;
  }

  // The most keys that a step may name now.
  size_t step_keys(Time now) const {
    return now >= idle_from_ ? Expiry::kNamedMax : std::min(kStepKeys + owed_, Expiry::kNamedMax);
  }
  // A partition has named so many keys. Returns the time of its next turn.
  Time on_step(size_t keys, Time now) {
    const size_t repaid = std::min(owed_, keys - std::min(keys, kStepKeys));
    owed_ = now < next_turn_ ? owed_ - repaid : 0;
    if (now >= idle_from_ || owed_ >= Expiry::kNamedMax) return now;
    next_turn_ = std::max(next_turn_, now) + kKeyInterval * static_cast<int64_t>(keys - repaid);
    return next_turn_;
  }

 private:
  Time idle_from_, next_turn_;
  size_t owed_ = 0;  // keys
};

}  // namespace kahuna::node
