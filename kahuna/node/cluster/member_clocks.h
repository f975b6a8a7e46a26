// Estimates the time of day from the wall clocks of all members, so that no single one can move it.
//
//   MCL1 a reading advances by this node's monotonic clock. So a step of this node's wall clock
//        changes only its own reading, and the reading of a member that is down still counts;
//   MCL2 the estimate is the median. The previous estimate breaks the tie of an even number;
//   MCL3 a step counts only after it has lasted, since a late message looks like a step back. A step
//        forward waits longer, so that a clock's correction counts before another clock's error.
//
// A value. It does not protect against a monotonic clock that leaps.
#pragma once

#include <map>
#include <optional>
#include <span>

#include "runtime/ids.h"
#include "runtime/time.h"

namespace kahuna::node {

// A time of day minus the monotonic time.
Duration clock_offset(WallTime wall, Time now);

class MemberClocks {
 public:
  // `interval`: between two readings of a member.
  explicit MemberClocks(Duration interval) : interval_(interval) {}

  // The wall clock of `node`, which may be this one, has shown `wall` at `now` or shortly before.
  void observe(NodeId node, WallTime wall, Time now);
  // `passed`: a time that the cluster has reached. None: fewer than two nodes have a reading.
  std::optional<WallTime> estimate(std::span<const NodeId> members, WallTime passed, Time now);

 private:
  // An offset is a time of day minus the monotonic time.
  struct Reading {
    Duration offset;
    Duration latest;               // becomes the offset ...
    Time counts_at = Time::max();  // ... then
  };
  Duration break_tie(Duration lower, Duration upper, Duration passed) const;

  Duration interval_;
  std::map<NodeId, Reading> readings_;
  std::optional<Duration> previous_;
};

}  // namespace kahuna::node
