// Transactions' locks on a partition's positions, in its leader's memory. They make transactions
// wait that would otherwise restart. Correctness rests on validation at commit alone.
//
//   TL1 an older transaction silently takes a lock from younger holders, and waits for older ones
//      (wound-wait), so no deadlock arises;
//   TL2 each change reevaluates all waiters, the oldest first. The order of arrival could deadlock;
//   TL3 a firm lock is never preempted: it expires or is released. Its session never waits;
//   TL4 a lock lasts as long as its holder stays active.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/ids.h"
#include "runtime/time.h"

namespace kahuna::txn {

struct LockOwner {
  uint64_t client = 0, session = 0;
  friend auto operator<=>(const LockOwner&, const LockOwner&) = default;
};

struct LockRange {
  std::string from, to;  // positions, [from, to)
  bool overlaps(const LockRange& other) const { return from < other.to && other.from < to; }
};

struct LockRequest {
  LockRange range;
  bool exclusive = true;
  bool firm = false;
  LockOwner owner;  // none: a plain write
  Timestamp age;    // of the first attempt; 0: none, which is younger than all
  Duration lasts = Duration::seconds(15);
  std::string piece = {};  // the position that routed the lock to this partition
};

class LockTable {
 public:
  // Locks and waiters; beyond it the caller refuses.
  static constexpr size_t kMax = 10'000;

  bool empty() const { return held_.empty() && waiting_.empty(); }
  size_t size() const { return held_.size() + waiting_.size(); }

  // Whether the lock is granted now. Removes the conflicting locks that it may preempt.
  bool lock(const LockRequest& request, Time now);
  // Another owner of a conflicting lock; an empty owner if there is none.
  LockOwner blocker_of(const LockRequest& request) const;
  // Whether a write there may proceed. Takes no lock.
  bool may_write(const LockRequest& request, Time now);
  // The request waits under that number, until resolve() grants it or drop() ends it. `holds`: it
  // is for a lock, not for a write.
  void wait(uint64_t number, LockRequest request, bool holds);
  void drop(uint64_t number);
  // Waiters that are granted by now, in order.
  std::vector<uint64_t> resolve(Time now);

  // Releases all locks of the owner, as after its write under them.
  void release(const LockOwner& owner);
  // Releases one lock, named as it was requested.
  void release(const LockOwner& owner, const LockRange& range);
  void release_if(const std::function<bool(const LockRequest&)>& is_gone);
  void renew(const LockOwner& owner, Time now);
  // When the next lock expires; max: never.
  Time next_end() const;

 private:
  struct Held {
    LockRequest request;
    Time until;
  };
  struct Waiting {
    uint64_t number;
    LockRequest request;
    bool holds;
  };
  void expire(Time now);
  // Whether all conflicting locks may be preempted. If so, removes them.
  bool take(const LockRequest& request);

  std::vector<Held> held_;
  std::vector<Waiting> waiting_;  // the oldest first, then by number
};

}  // namespace kahuna::txn
