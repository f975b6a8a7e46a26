// The locks on a partition's positions and their queues, in its leader's memory (lock_rules.h).
//
//   TL1 a request gets all its ranges at once, or none;
//   TL2 a free key is kept for an older waiter, unless that waiter is stalled behind a long lock or a
//       reservation. A request passes a waiter that waits for the request's own locks;
//   TL3 a change looks only at the queues of its own positions, unless a wide lock ends;
//   TL4 every lock ends, a renewed one after kRenewedMax at the latest.
//
// A value without a clock. After any change the caller calls resolve().
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "kahuna/node/lock_table/lock_rules.h"
#include "kahuna/node/lock_table/transaction_wait.h"
#include "kahuna/node/lock_table/wide_locks.h"

namespace kahuna::node {

class LockTable {
 public:
  static constexpr Duration kRenewedMax = Duration::seconds(300);

  struct Decision {
    LockVerdict verdict = LockVerdict::kPass;
    std::string position;  // where it was blocked
    LockOwner holder;
    LockKind kind = LockKind::kWrite;  // of the holder's lock
    bool is_explicit = false;          // an explicit or firm lock blocks it
    bool is_stalled = false;           // a long lock or a reservation does
    Timestamp age;                     // of the holder, or of the older waiter
    Time review_at = Time::max();  // the verdict may change by then, without a change of the table

    bool is_granted() const { return verdict < LockVerdict::kWait; }
  };
  // A wait that has ended. kWait: its time is over.
  using Ended = std::vector<std::pair<uint64_t, Decision>>;
  // An automatic lock of one key that has ended.
  struct Hold {
    std::string position;
    bool is_turn = false;
    uint64_t client = 0;   // of a turn
    Time granted, since;   // its holder could not use it in between
    bool is_used = false;  // a write of the key has ended it
    bool has_waiters = false;
  };

  bool empty() const { return keys_.empty() && ranges_.empty() && wide_.empty(); }
  size_t explicit_locks() const { return explicit_locks_; }
  size_t other_locks() const { return other_locks_; }
  size_t waiters() const { return waiters_.size(); }
  // Whether a lock or a waiter covers the position.
  bool covers(const std::string& position) const;
  // Whether the owner has a lock on exactly this key.
  bool is_held_by(const LockOwner& owner, const std::string& position) const;
  std::vector<LockRange> locks_of(const LockOwner& owner) const;
  // Whether the owner has claimed a key, or others wait for one of its keys.
  bool is_contended(const LockOwner& owner) const;
  // LockTerms::rank for a write: by its client's turn at one of its keys, or its session's firm lock.
  Timestamp rank_of(const LockRequest& write) const;
  void add_waits(std::vector<TransactionWait>& waits, Time now) const;

  // For operators. Turns and the locks of proposed writes end by themselves, and are left out.
  struct Holder {
    LockOwner owner;
    LockKind kind = LockKind::kExplicit;  // of its oldest lock, as are the next two
    Time since = Time::max();
    std::string position = {};
    size_t locks = 0, waiters = 0;
  };
  std::vector<Holder> holders() const;

  Decision check(const LockRequest& request, Time now) const;
  // Grants it if check() does. A write takes over its transaction's automatic locks, and ends the explicit ones.
  Decision lock(const LockRequest& request, Time now);
  // For a request that lock() has told to wait. Numbers ascend.
  void wait(uint64_t number, LockRequest request, Decision blocked, Time now);
  void drop(uint64_t number);
  // Ends the waits that can end, in order.
  Ended resolve(Time now);
  // The speculative waiters at a key: those for turns, or all others.
  std::vector<uint64_t> speculative_waiters(const std::string& position, bool turns) const;
  // The automatic locks that were used, were released unused, or have expired since the last call.
  std::vector<Hold> take_holds() { return std::exchange(holds_, {}); }

  void hold_wide(const LockOwner& owner, WideLock lock);
  void renew_wide(const LockOwner& owner, Time now) { wide_.renew(owner, now); }
  // The owner's wide lock ends at `until`, or earlier.
  void end_wide(const LockOwner& owner, Time until, Time now);

  void release(const LockOwner& owner);
  // The owner has ended without writing the keys of its automatic locks.
  void release_unused(const LockOwner& owner);
  // The conditional write has succeeded under the turn of its rank.
  void end_turn(const LockRequest& write);
  // Releases one lock, named as it was requested.
  void release(const LockOwner& owner, const LockRange& range);
  void release_if(const std::function<bool(const std::string& piece)>& is_gone);
  void renew(const LockOwner& owner, Time now);
  // Renews all locks of the transactions of that age that hold a part of the range.
  void renew(Timestamp age, const LockRange& range, Time now);

  // Call expire() at that time; max: never.
  Time next_expiry() const { return next_expiry_; }
  void expire(Time now);

 private:
  using Name = std::pair<std::string, std::string>;  // a LockRange
  using Place = std::pair<uint64_t, uint64_t>;       // age, number
  struct Held {
    LockTerms terms;
    bool exclusive = false;
    std::string piece;
    Time since, until;
    std::optional<Time> renewed_at = {};    // by its client, for a slow body
    std::optional<Time> shortened_at = {};  // the earlier part of a turn, once all parts are held
  };
  struct Queue {
    std::vector<Held> held;
    std::map<Place, bool> waiting;  // whether exclusive
    std::set<Place> eager;          // waiters that may have to restart at a new holder
  };
  struct Waiter {
    LockRequest request;
    Decision blocked;
  };

  // Calls visit(name, queue) for the queues that overlap the range.
  template <class Visit>
  void for_overlapping(const std::string& from, const std::string& to, Visit visit) const;
  Queue& queue_at(const Name& name);
  const Queue& queue_of(const Name& name) const;  // which exists
  Decision check(const LockRequest& request, Place place, Time now) const;
  void meet_wide_locks(const LockRequest& request, Decision& decision) const;
  // Null: no older waiter keeps the range.
  const Waiter* keeper_of(const LockTerms& terms, const LockRange& range, Place place) const;
  bool holds(const LockTerms& terms, const LockRange& range) const;
  void grant(const LockRequest& request, LockVerdict verdict, Time now);
  void take_over(const LockRequest& write, Time now);
  void note_use(const LockRequest& write, const LockOwner& owner);
  void note_hold(const Name& name, const LockOwner& owner, bool is_used);
  void expire_wide(Time now);
  void hold(const LockRequest& request, const LockRange& range, Time now);
  void remove(const Name& name, const std::function<bool(const Held&)>& matches);
  // Marks the waiters around it for resolve(), and removes an empty queue.
  void changed(const Name& name);
  // False: it goes on waiting.
  bool try_waiter(Place place, Time now, Ended& ended);
  void resolve(const Name& name, Time now, Ended& ended);
  void expire_at(Time time) { next_expiry_ = std::min(next_expiry_, time); }

  std::map<std::string, Queue> keys_;
  std::map<Name, Queue> ranges_;
  std::map<LockOwner, std::set<Name>> owned_;
  std::map<uint64_t, Waiter> waiters_;
  std::set<Name> changed_;
  std::set<Place> due_;  // waiters whose verdict may have changed with the time
  WideLocks wide_;
  std::vector<Hold> holds_;
  size_t explicit_locks_ = 0, other_locks_ = 0;
  Time next_expiry_ = Time::max();
};

}  // namespace kahuna::node
