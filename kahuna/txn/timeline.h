// The cluster's timeline: the increasing timestamps that the leader of meta issues.
//
//   TML1 each timestamp is unique, even, and above all that any leader issued before. A leader issues
//      below the end of a window that it has recorded, and starts above the last recorded end;
//   TML2 the milliseconds follow a wall clock: they jump when it is ahead, and run at nine tenths of
//      its pace when it is behind. A wrong clock only changes the time that a timestamp stands for;
//   TML3 a window ends at most kWindowMillis ahead of the wall clock, or as far ahead as its leader
//      began. So the leads of successive leaders do not add up;
//   TML4 a *room* of unissued numbers follows each timestamp. So a partition's leader can draw the
//      versions in it without a request, and every later timestamp still lies above them.
//
// A value. Its caller has confirmed that it leads.
#pragma once

#include <algorithm>
#include <optional>
#include <string_view>

#include "runtime/ids.h"
#include "runtime/levels.h"
#include "runtime/time.h"

namespace kahuna::txn {

// Converts a timestamp to milliseconds since 1970, and back to the first of that millisecond.
constexpr uint64_t millis_of(Timestamp timestamp) {
  return timestamp.value() >> 16;
}
constexpr Timestamp timestamp_of(uint64_t millis) {
  return Timestamp(millis << 16);
}

// TML4. The first 16 timestamps of a millisecond have wide rooms, and the other 256 narrow ones. So
// a hot key finds many versions while timestamps are rare.
inline constexpr uint64_t kSpacing = 128, kWideSpacing = 2048;
constexpr uint64_t room_size(Timestamp known) {
  constexpr uint64_t kSecondHalf = 0x8000;
  return (known.value() & kSecondHalf) == 0 ? kWideSpacing : kSpacing;
}
// The highest version below all future timestamps, given an issued timestamp or a drawn version.
constexpr Timestamp last_version_after(Timestamp known) {
  return Timestamp(known.value() | (room_size(known) - 1));
}

// The `limit` of a request for a *closed* timestamp: every later write, in any partition, gets a
// higher version.
inline constexpr uint32_t kClosedTimestamp = 2;
// With this body that request asks for a *strict* one (node/clock/strict_snapshots.h). Below
// kWriteBarrierLevel it is only closed.
inline constexpr std::string_view kStrictTimestamp = "strict";
// With this body it asks for the version of a time of day (node/clock/calendar.h). Its value has decimal
// milliseconds: since 1970, or negative and before the present. The response's value has the decimal
// version.
inline constexpr std::string_view kTimeOfDay = "time of day";

// A write's version may be that much older than the write (TSP3 of node/clock/timestamps.h).
inline constexpr Duration kVersionLag = Duration::millis(150);
// A version below those of all writes that begin after that time of day, in milliseconds since 1970.
constexpr Timestamp version_before(int64_t millis) {
  return timestamp_of(static_cast<uint64_t>(std::max<int64_t>(millis - kVersionLag.millis(), 1)));
}

class Timeline {
 public:
  // The longest window. The next one is recorded when a third of its length is left.
  static constexpr uint64_t kWindowMillis = 3000;

  // `recorded`: the end of any leader's last window. This leader's window starts empty there.
  void begin(Timestamp recorded, Time now) {
    issued_ = end_ = recorded_ = std::max(recorded, kTimelineBegins);
    reading_ = static_cast<int64_t>(millis_of(issued_)) * kNanosPerMilli;
    began_ = read_at_ = now;
    waits_ = false;
  }
  // The window's extension to `end` is durable.
  void recorded(Timestamp end) {
    end_ = std::max(end_, end);
    recorded_ = end_;
  }

  // Gives up the rest of the window, and returns its new end: the next leader can begin there.
  Timestamp close() { return end_ = Timestamp(issued_.value() + 2); }
  // Whether the next leader would begin ahead of the wall clock. The write of a closed end may
  // fail, so it counts only once begin() has read it.
  bool ends_after(WallTime wall) const {
    return static_cast<int64_t>(millis_of(recorded_)) >= wall.nanos() / kNanosPerMilli;
  }

  // The next timestamp above `above`; nullopt: a longer window must be recorded first.
  std::optional<Timestamp> issue(Time now, WallTime wall, Timestamp above);
  // The end to record for the next window.
  Timestamp next_end() const {
    return std::max(end_, timestamp_of(millis_of(wanted_) + window_millis()));
  }
  // The end of the shortest window that holds the last requested timestamp.
  Timestamp least_end() const { return std::max(end_, timestamp_of(millis_of(wanted_) + 1)); }
  bool ends_soon() const { return millis_of(issued_) + (window_millis() / 3) > millis_of(end_); }

 private:
  static constexpr int64_t kNanosPerMilli = 1'000'000;

  void read(Time now, WallTime wall);
  uint64_t window_millis() const;

  Timestamp issued_, end_;
  Timestamp recorded_;   // the last end that is known to be durable
  Timestamp wanted_;     // the last requested timestamp
  int64_t reading_ = 0;  // nanoseconds since 1970, at read_at_
  WallTime wall_;        // at read_at_
  Time read_at_, began_;
  bool waits_ = false;  // the last call of issue() found the window too short
};

}  // namespace kahuna::txn
