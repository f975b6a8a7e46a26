// Decides about *speculative* locks, whose holder has not shown that it writes: the lock of a first
// attempt's read, and the turn of a conditional write. A value without a clock, by position.
//
//   SPC1 such a lock lasts a little longer than those that were used lately, and kShortLock at most;
//   SPC2 unused ones delay the waiters of a key for a tenth of the time at most, after a burst of
//        kBurst. Meanwhile the key gives none, and a claim that must take it lasts kLastsMin.
#pragma once

#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "kahuna/node/lock_table/lock_rules.h"
#include "runtime/time.h"

namespace kahuna::node {

class Speculation {
 public:
  // A key is forgotten this long after its last conflict.
  static constexpr Duration kRemembered = Duration::seconds(2);
  static constexpr Duration kBurst = Duration::millis(50), kLastsMin = Duration::millis(10);
  static constexpr int64_t kWasteDivisor = 10;
  static constexpr size_t kBytesMax = size_t{1} << 20;

  // No key has had a conflict lately.
  bool empty(Time now) const { return now >= until_; }
  bool allows(std::string_view position, Time now) const;
  Duration lasts(std::string_view position, Time now) const;
  // By SPC1 alone. A turn that another key has given needs it: a shorter one would expire unused,
  // and so keep this key without credit.
  Duration usual_length(std::string_view position) const;
  // Of a claim, which holds all its keys for the same time.
  Duration lasts(std::span<const LockRange> ranges, Time now) const;

  // A write of the key has met a conflict.
  void on_conflict(std::string_view position, Time now);
  // A compare-and-swap has written that revision, or has failed on it. Loops race each other if both happen.
  void on_swap(std::string_view position, Revision revision, bool has_won, Time now);
  bool has_race(std::string_view position, Time now) const;
  // A turn also holds keys that its client may never read. These count for no waste.
  void on_read(std::string_view position, Time now);
  bool was_read(std::string_view position, Time since) const;
  void on_used(std::string_view position, Duration took);
  // `delays`: others have waited for it.
  void on_unused(std::string_view position, Time since, Time now, bool delays, uint64_t client = 0);
  // A write arrived then. If a lock of its client, or of none, had just expired, the next ones last long enough for that write.
  void on_late_write(std::string_view position, Time arrival, uint64_t client = 0);
  // The key gives no lock before `until`.
  void pause(std::string_view position, Time until);

 private:
  struct Key {
    Time contended_until;
    Duration usual;  // the longest of the recent used locks
    Time paid_at;    // SPC2: the unused time so far is a tenth of the time until then
    std::optional<Time> unused_since;
    uint64_t unused_by = 0;  // a client
    Time read_at;            // under a turn
    std::optional<Revision> swapped;
    Time race_until;
  };
  Key* find(std::string_view position);

  std::map<std::string, Key, std::less<>> keys_;
  size_t bytes_ = 0;
  Time until_;
};

}  // namespace kahuna::node
