#include "kahuna/txn/timeline.h"

#include "runtime/probe.h"

namespace kahuna::txn {

void Timeline::read(Time now, WallTime wall) {
  if (wall.nanos() < reading_) SOMETIMES(timeline_runs_slowly);
  // A short window would otherwise be over before it is recorded.
  const Duration passed = waits_ ? Duration() : now - read_at_;
  reading_ = std::max(reading_ + passed.nanos() / 10 * 9, wall.nanos());
  read_at_ = now;
  wall_ = wall;
}

// TML3. A timeline that is ahead has lost a tenth of its time since begin(), and may use that again.
uint64_t Timeline::window_millis() const {
  constexpr auto kLongest = static_cast<int64_t>(kWindowMillis);
  const int64_t lead = static_cast<int64_t>(millis_of(wanted_)) - (wall_.nanos() / kNanosPerMilli);
  const int64_t regained = (read_at_ - began_).millis() / 10;
  return static_cast<uint64_t>(
      std::clamp<int64_t>(std::max(kLongest - lead, regained), 1, kLongest));
}

std::optional<Timestamp> Timeline::issue(Time now, WallTime wall, Timestamp above) {
  read(now, wall);
  const Timestamp next = std::max(last_version_after(std::max(issued_, above)).next(),
                                  timestamp_of(static_cast<uint64_t>(reading_ / kNanosPerMilli)));
  // TML3. A leader that is elected again observes the end of its own window, and so begins there too.
  if (millis_of(above) > std::max({millis_of(issued_), millis_of(wanted_),
                                   static_cast<uint64_t>(reading_ / kNanosPerMilli)}))
    began_ = now;
  wanted_ = next;
  waits_ = next >= end_;
  if (waits_) return std::nullopt;
  issued_ = next;
  return next;
}

}  // namespace kahuna::txn
