// Notices that a load balancer polls this node's readiness. All loops share it.
#pragma once

#include <atomic>

#include "runtime/time.h"

namespace kahuna::node {

class ReadinessPolls {
 public:
  // A script that waits for the start asks until its first success. A load balancer goes on.
  static constexpr Duration kIntervalMin = Duration::millis(500),
                            kIntervalMax = Duration::seconds(60);

  // A probe has found the node ready.
  void note(Time now) {
    Time none = Time::max();
    if (!first_.compare_exchange_strong(none, now) && now - none >= kIntervalMin) last_ = now;
  }
  bool is_polled(Time now) const {
    const Time last = last_;
    return last != Time::max() && now - last <= kIntervalMax;
  }

 private:
  std::atomic<Time> first_ = Time::max(), last_ = Time::max();
};

}  // namespace kahuna::node
