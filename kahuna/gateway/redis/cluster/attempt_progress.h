// The progress of one attempt: its reads, writes and computation.
//
//   ATP1 progress extends the deadline, so only a request without a response times out;
//   ATP2 the deadline of a shared or forwarded attempt is fixed. Such an attempt ends while a commit
//       would still have time, and its unit then runs alone on its client's node.
#pragma once

#include <algorithm>
#include <functional>
#include <utility>

#include "runtime/time.h"

namespace kahuna::gateway::redis {

class AttemptProgress {
 public:
  AttemptProgress(Time now, Time fixed_deadline) : began_(now), deadline_(fixed_deadline) {}
  // `extend` moves the deadline of the attempt's requests to a whole timeout from now.
  AttemptProgress(Time now, std::function<void()> extend)
      : began_(now), extend_(std::move(extend)) {}

  // `waited`: for a read that had a round trip of its own.
  void count(size_t keys, size_t bytes, Duration waited = {}) {
    keys_ += keys;
    bytes_ += bytes;
    waited_ += std::min(waited, kRoundTripMax);
  }
  // Between the units of a batch: the work of others does not make a unit large.
  void forget_work() {
    keys_ = bytes_ = 0;
    waited_ = {};
  }
  // False: a fixed deadline is too near.
  bool advance(Time now) {
    if (extend_) extend_();
    // An attempt that has begun late has waited for a leader, and gets no more time for that.
    return extend_ || now == began_ || now + (is_large() ? kLargeCommit : kSmallCommit) < deadline_;
  }

  // Large work reads a snapshot, and leaves the queue of a leader.
  bool is_large() const {
    return may_be_large && (keys_ >= kLargeKeys || bytes_ >= kLargeBytes || waited_ >= kLargeWait);
  }
  bool is_fixed() const { return !extend_; }
  Time began() const { return began_; }

  bool may_be_large = true;

 private:
  static constexpr size_t kLargeKeys = 2000, kLargeBytes = 2'000'000;
  // About a hundred round trips. One long wait for another transaction makes no work large.
  static constexpr Duration kLargeWait = Duration::millis(500), kRoundTripMax = Duration::millis(5);
  static constexpr Duration kSmallCommit = Duration::millis(250);
  static constexpr Duration kLargeCommit = Duration::seconds(1);

  Time began_, deadline_;
  std::function<void()> extend_;
  size_t keys_ = 0, bytes_ = 0;
  Duration waited_;
};

}  // namespace kahuna::gateway::redis
