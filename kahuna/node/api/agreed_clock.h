// A loop's clock, with the time of day on which the members agree (cluster/member_clocks.h). Every
// time of day that clients or other nodes can observe comes from it. Each loop has one.
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <utility>

#include "runtime/host.h"

namespace kahuna::node {

class AgreedClock final : public Clock {
 public:
  // The members' time of day minus the monotonic time, in nanoseconds. All loops share it.
  using Offset = std::atomic<int64_t>;
  static constexpr int64_t kNoOffset = INT64_MIN;

  // `own` outlives it.
  explicit AgreedClock(Clock& own) : own_(own) {}
  void share(std::shared_ptr<Offset> offset) { offset_ = std::move(offset); }
  // None: the machine's own clock counts.
  void set(std::optional<WallTime> agreed) {
    *offset_ = agreed ? agreed->nanos() - now().nanos() : kNoOffset;
  }
  bool is_set() const { return *offset_ != kNoOffset; }

  // A right clock is more precise than an estimate over the network, so it counts while it is near.
  WallTime wall() const override {
    constexpr Duration kTolerance = Duration::millis(500);
    const WallTime own = own_.wall();
    const int64_t offset = *offset_;
    if (offset == kNoOffset) return own;
    const WallTime agreed = WallTime::from_nanos(now().nanos() + offset);
    return agreed - kTolerance <= own && own <= agreed + kTolerance ? own : agreed;
  }
  Time now() const override { return own_.now(); }
  TimerId call_at(Time deadline, Callback<void()> task) override {
    return own_.call_at(deadline, std::move(task));
  }
  void cancel(TimerId id) override { own_.cancel(id); }

 private:
  Clock& own_;
  std::shared_ptr<Offset> offset_ = std::make_shared<Offset>(kNoOffset);
};

}  // namespace kahuna::node
