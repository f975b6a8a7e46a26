// Log time: a partition's own, in milliseconds from its founding, the clock of leases and of all
// that expires (docs/internals/architecture.md, "Time"). Whoever leads stamps every command it proposes;
// what is applied is state (P7).
//
//   L1 stamps never decrease along the log;
//   L2 between two stamps no more log time passes than the monotonic clocks of those who led
//   meanwhile
//      measured, but for less than a millisecond of rounding: a deadline, stamp + length, has
//      passed when log time is *greater*, never when it is equal, and then it was not too early
//      (I14);
//   L3 while nobody leads, or a leader's clock stands still, log time stands still; wall clocks do
//      not matter. Keys count that time too (downtime.h);
//   L4 while a live record has a deadline, the leader proposes a stamp within unstamped_ms_max() of
//      the last one. So a crash of the leader loses at most that much log time;
//   L5 a leader with deadlines proposes a stamp before it hands over or stops.
//
// A new leader goes on from the greatest stamp in its log, or of its state when the log has none,
// which every acknowledged stamp is at or below; from its election on its own clock counts. Entries
// without a command (those that open a term or change members) carry no stamp and leave log time as
// it is.
#pragma once

#include <algorithm>
#include <cstdint>

#include "kahuna/partition/format/held_keys.h"
#include "runtime/ids.h"
#include "runtime/time.h"

namespace kahuna::partition {

// `left_ms`: from the last stamp to the nearest deadline.
constexpr uint64_t unstamped_ms_max(uint64_t left_ms) {
  // The own deadline of a held key may be near.
  if (is_held_ttl(static_cast<int64_t>(left_ms))) return 1000;
  return std::max<uint64_t>(1000, left_ms / 100);
}

// What a leader stamps by. A value; owned by who drives the replica.
class LogClock {
 public:
  bool runs_in(Term term) const { return term_ == term; }
  // Elected in `term`, at its own clock's `now`; `last` is the greatest stamp that it holds.
  void start(Term term, LogTime last, Time now);
  // Rounded down. CHECKs that `now` is not before the start.
  LogTime at(Time now) const;

 private:
  Term term_;
  LogTime last_;
  Time started_;
};

}  // namespace kahuna::partition
