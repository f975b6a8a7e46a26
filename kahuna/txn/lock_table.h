// Locks that transactions hold on positions of a partition, in the memory of its leader. They make others wait
// who would otherwise have to begin anew; correctness rests on validation at commit, and never on them.
//
//   L1 an older transaction takes a lock from younger holders without a word, and waits for older ones; so
//      nobody waits in a circle;
//   L2 at each change all who wait are judged anew, the oldest first: in the order of arrival they could wait
//      in a circle all the same;
//   L3 a firm lock is taken from nobody, and ends with its time or its holder's word. It is for sessions that
//      wait for nobody either;
//   L4 a lock lasts as long as its holder gives a sign of life.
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

struct LockWish {
  LockRange range;
  bool exclusive = true;
  bool firm = false;
  LockOwner owner;  // none: a plain write
  Timestamp age;    // of the first attempt; 0: none, which is younger than all
  Duration lasts = Duration::seconds(15);
  std::string piece = {};  // the position by which the lock has come to this partition
};

class LockTable {
 public:
  // Locks and waiters; beyond it the caller refuses.
  static constexpr size_t kMax = 10'000;

  bool empty() const { return held_.empty() && waiting_.empty(); }
  size_t size() const { return held_.size() + waiting_.size(); }

  // Whether it is granted now; what is in the way and may be taken goes.
  bool lock(const LockWish& wish, Time now);
  // Somebody else whose lock is in the way; nobody: none.
  LockOwner in_the_way(const LockWish& wish) const;
  // Whether a write there may go ahead. It holds nothing.
  bool may_write(const LockWish& wish, Time now);
  // The wish waits under that number, until resolve() grants it or drop() ends it. `holds`: it is for a lock, not
  // for a write.
  void wait(uint64_t number, LockWish wish, bool holds);
  void drop(uint64_t number);
  // Waiters that are granted by now, in order.
  std::vector<uint64_t> resolve(Time now);

  // All that the owner holds; a write under its own locks needs them no more.
  void release(const LockOwner& owner);
  // One lock, as it was asked for.
  void release(const LockOwner& owner, const LockRange& range);
  void release_if(const std::function<bool(const LockWish&)>& is_gone);
  void renew(const LockOwner& owner, Time now);
  // When the next lock ends by itself; max: none does.
  Time next_end() const;

 private:
  struct Held {
    LockWish wish;
    Time until;
  };
  struct Waiting {
    uint64_t number;
    LockWish wish;
    bool holds;
  };
  void expire(Time now);
  // Whether nothing is in the way that may not be taken; and takes it.
  bool take(const LockWish& wish);

  std::vector<Held> held_;
  std::vector<Waiting> waiting_;  // the oldest first, then by number
};

}  // namespace kahuna::txn
