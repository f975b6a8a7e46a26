// Bounds each member's wall clock, so that leaders can measure downtime
// (partition/format/downtime.h). A value.
//
//   WLO1 a message may be late, so its reading is a lower bound. A round trip also gives an upper one;
//   WLO2 a step forward counts at once. A step back looks like a late message, so it counts only
//        after a whole window of readings.
#pragma once

#include <map>
#include <optional>
#include <span>
#include <vector>

#include "kahuna/node/api/wall_offset.h"

namespace kahuna::node {

class WallOffsets {
 public:
  static constexpr int kWindowReadings = 30;

  // The clock of `node` has shown `wall` at `now` or earlier.
  void observe(NodeId node, WallTime wall, Time now);
  // It has shown `wall` between `sent` and `now`.
  void observe_between(NodeId node, WallTime wall, Time sent, Time now);
  // The bounds of all `members`. None: they are close to the last ones that it has returned.
  std::optional<std::vector<WallOffset>> take_changed(std::span<const NodeId> members);

 private:
  struct Bounds {
    std::optional<Duration> least, most;
    std::optional<Duration> highest;  // of the window's readings
    int readings = 0;
  };

  std::map<NodeId, Bounds> bounds_;
  std::vector<WallOffset> taken_;
};

}  // namespace kahuna::node
