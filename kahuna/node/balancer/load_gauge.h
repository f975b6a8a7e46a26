// Measures a node's load for its reports: the processor time of the busiest event loop, and the
// memory of ephemeral keys. Lives on the main loop, and has no timer of its own.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "kahuna/node/balancer/placing.h"
#include "kahuna/placement/view.h"
#include "runtime/timer.h"

namespace kahuna::node {

class LoadGauge {
 public:
  // Less load counts as none, and a smaller change needs no report.
  static constexpr uint32_t kIdlePercent = 2, kStepPercent = 5;

  explicit LoadGauge(const Placing::Parts& parts) : parts_(parts) {}

  // Asks every loop. Each answers before it answers any later call of Shards::on_loop().
  void sample();
  placement::NodeLoad load() const;
  bool differs_from(const placement::NodeLoad& reported) const;

 private:
  struct Sample {
    Duration thread_time;
    size_t ephemeral_bytes = 0, ephemeral_share_bytes = 0;
  };
  struct Loop {
    Sample last;
    // The start of the present interval.
    std::optional<Time> began;
    Duration thread_time_then;
    uint32_t busy_percent = 0;  // in the interval before
  };
  void take(Loop& loop, const Sample& sample) const;

  const Placing::Parts& parts_;
  std::vector<Loop> loops_;
  Time seems_busy_until_;  // for a fault point
  Lifetime lifetime_;
};

}  // namespace kahuna::node
