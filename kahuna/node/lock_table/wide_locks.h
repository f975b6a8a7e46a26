// The locks of a partition that cover many keys: reservations and barriers (LR7 of lock_rules.h).
// They cost 8 bytes a key. They are a part of the LockTable, which has their waiters.
//
//   WL1 a write waits for kBarrierLasts at most, however many barriers follow each other.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/node/lock_table/lock_rules.h"

namespace kahuna::node {

inline constexpr Duration kBarrierLasts = Duration::millis(500);

// It may contain a few other positions too.
struct PositionSet {
  std::vector<uint64_t> hashes;  // of positions, ascending
  std::vector<std::pair<std::string, std::string>> ranges;

  // `to` empty: `from` alone. The caller sorts the hashes afterwards.
  void add(std::string_view from, std::string_view to);
  bool contains(std::string_view position, const LockTerms& request = {}) const;
};

struct WideLock {
  LockKind kind = LockKind::kReservation;
  Timestamp age;  // of a reservation
  PositionSet positions;
  Time until;
  // Of a reservation. Each renewal makes it last that long again, but not beyond `renewed_until_max`.
  Duration lasts = {};
  Time renewed_until_max = {};
};

class WideLocks {
 public:
  static constexpr size_t kBarriersMax = 256;

  bool empty() const { return locks_.empty(); }
  // A lock on the position that delays the request, or null.
  const WideLock* blocker_of(const LockTerms& request, std::string_view position) const;
  bool covers(std::string_view position) const;
  Time next_expiry() const;

  // Replaces the owner's lock. A barrier beyond kBarriersMax is dropped.
  void hold(const LockOwner& owner, WideLock lock);
  // The owner's lock ends at `until`, or earlier.
  void shorten(const LockOwner& owner, Time until);
  void renew(const LockOwner& owner, Time now);
  // Returns whether a lock has ended.
  bool expire(Time now);
  void on_write_waits(Time now) {
    barriers_until_ = std::min(barriers_until_, now + kBarrierLasts);
  }

 private:
  size_t barriers() const;

  std::map<LockOwner, WideLock> locks_;
  Time barriers_until_ = Time::max();  // WL1
};

}  // namespace kahuna::node
