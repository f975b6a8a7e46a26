// The timeline of a cluster: timestamps that rise, as the leader of meta issues them.
//
//   T1 each is issued once, is even, and is above all that were issued before, by whatever leader: a
//      leader issues below the end of a window that it has recorded, and begins above the end that it
//      found on record;
//   T2 its milliseconds follow a wall clock. They go forward at once when that is ahead, and at nine
//      tenths of its pace when it is behind; a wall clock that is wrong changes what a time means, and
//      nothing else;
//   T3 a window ends at most kWindowMillis ahead of the wall clock, or as far ahead as its leader
//      began. So the leads of successive leaders do not add up.
//
// A value; whoever drives it has made sure that it leads.
#pragma once

#include <algorithm>
#include <optional>

#include "runtime/ids.h"
#include "runtime/time.h"

namespace kahuna::txn {

// Of a timestamp, as milliseconds since 1970, and back: the first of that millisecond.
constexpr uint64_t millis_of(Timestamp timestamp) {
  return timestamp.value() >> 16;
}
constexpr Timestamp timestamp_of(uint64_t millis) {
  return Timestamp(millis << 16);
}

class Timeline {
 public:
  // The longest window. The next one is recorded when a third of its length is left.
  static constexpr uint64_t kWindowMillis = 3000;

  // `recorded`: the end of the last window, by whatever leader. It is this one's from now on; there is
  // nothing in it.
  void begin(Timestamp recorded, Time now) {
    issued_ = end_ = std::max(recorded, kTimelineBegins);
    reading_ = static_cast<int64_t>(millis_of(issued_)) * kNanosPerMilli;
    began_ = read_at_ = now;
    waits_ = false;
  }
  // The window goes on to there, durably.
  void recorded(Timestamp end) { end_ = std::max(end_, end); }

  // Gives up the rest of the window, and returns its new end: the next leader can begin there.
  Timestamp close() { return end_ = Timestamp(issued_.value() + 2); }
  // Whether the next leader would begin ahead of the wall clock.
  bool ends_after(WallTime wall) const {
    return static_cast<int64_t>(millis_of(end_)) >= wall.nanos() / kNanosPerMilli;
  }

  // The next one, above `above`; none: the window must be recorded further first.
  std::optional<Timestamp> issue(Time now, WallTime wall, Timestamp above);
  // What is to be recorded as the end of the window.
  Timestamp next_end() const {
    return std::max(end_, timestamp_of(millis_of(wanted_) + window_millis()));
  }
  // The end of the shortest window that holds the timestamp that was asked for last.
  Timestamp least_end() const { return std::max(end_, timestamp_of(millis_of(wanted_) + 1)); }
  bool ends_soon() const { return millis_of(issued_) + (window_millis() / 3) > millis_of(end_); }

 private:
  static constexpr int64_t kNanosPerMilli = 1'000'000;

  void read(Time now, WallTime wall);
  uint64_t window_millis() const;

  Timestamp issued_, end_;
  Timestamp wanted_;     // that was asked for last
  int64_t reading_ = 0;  // nanoseconds since 1970, at read_at_
  WallTime wall_;        // at read_at_
  Time read_at_, began_;
  bool waits_ = false;  // the last call of issue() found the window too short
};

}  // namespace kahuna::txn
