// Detects that a disk operation of one event loop has waited for a whole timeout.
//
// It counts the ticks of its own timer, so a pause of the process is no stall. The timer runs only
// while operations are open.
#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <utility>

#include "runtime/timer.h"

namespace kahuna::node {

class StallDetector {
 public:
  // `on_change` runs in a turn of its own.
  StallDetector(Clock& clock, Duration timeout, std::function<void()> on_change)
      : clock_(clock), tick_(timeout / kTicks), on_change_(std::move(on_change)) {}

  // The wait of an operation counts from `since`, which may lie ahead. end() names the same time.
  void begin(Time since) {
    ++waits_[tick_of(since)].open;
    if (!timer_.is_pending()) arm();
  }
  void end(Time since) { --waits_[tick_of(since)].open; }
  bool is_stalled() const { return is_stalled_; }

 private:
  static constexpr int64_t kTicks = 4;
  struct Waits {
    int64_t open = 0, ticks = 0;
  };

  int64_t tick_of(Time time) const { return time.nanos() / tick_.nanos(); }
  void arm() {
    timer_.start_after(tick_, [this] { tick(); });
  }
  void tick() {
    std::erase_if(waits_, [](const auto& each) { return each.second.open == 0; });
    bool is_stalled = false;
    for (auto& [since, waits] : waits_)
      if (since < tick_of(clock_.now()) && ++waits.ticks >= kTicks) is_stalled = true;
    if (!waits_.empty()) arm();
    if (std::exchange(is_stalled_, is_stalled) != is_stalled) on_change_();
  }

  Clock& clock_;
  const Duration tick_;
  const std::function<void()> on_change_;
  std::map<int64_t, Waits> waits_;  // by tick_of()
  bool is_stalled_ = false;
  Timer timer_{clock_};
};

}  // namespace kahuna::node
