// Holds the lock tables (lock_table/lock_table.h) of the partitions that this loop leads, and notifies their
// waiters. A table starts empty after
// a change of leader, and in the child of a split.
//
//   TQ1 each request gets one outcome, by its deadline;
//   TQ2 the outcomes of granted writes leave in the order of their grants;
//   TQ3 a waiter stands in the table of its partition, and nowhere else.
#pragma once

#include <deque>
#include <functional>
#include <map>

#include "kahuna/node/api/activity.h"
#include "kahuna/node/api/clients/open_transactions.h"
#include "kahuna/node/api/request.h"
#include "kahuna/node/lock_table/lock_table.h"
#include "kahuna/node/transactions/contended_keys.h"
#include "kahuna/node/transactions/speculation.h"
#include "runtime/host.h"
#include "runtime/timer.h"

namespace kahuna::node {

class TxnLocks {
 public:
  static constexpr Duration kLasts = Duration::seconds(15), kLastsMax = Duration::seconds(300);
  // In one partition, each: explicit locks, other locks, and waiters.
  static constexpr size_t kMax = 10'000;

  enum class End : uint8_t {
    kGranted,
    kSkipped,  // it may go on without a lock
    kRefused,  // it must restart, or does not wait
    kTimedOut,
    kFull,
    kNotLeader
  };
  struct Outcome {
    End end = End::kGranted;
    std::string key;  // where it was blocked
    LockOwner holder;
    LockKind kind = LockKind::kWrite;  // of the holder's lock

    // For kTimedOut, kFull and kNotLeader.
    Error error() const;
  };
  using Done = Callback<void(const Outcome&)>;

  struct Leaders {
    std::function<PartitionId(std::string_view position)> owner_of;
    std::function<bool(PartitionId)> leads;
    std::function<Timestamp()> now;  // the highest timestamp that the node knows
  };
  // `host` and `activity` outlive it.
  TxnLocks(Host& host, Activity& activity, Leaders leaders)
      : host_(host),
        activity_(activity),
        leaders_(std::move(leaders)),
        random_(host.random("ages")) {}

  // Younger than all that this loop has given out or seen in a lock.
  Timestamp new_age();
  // `done` runs once, perhaps inside this call. A claim
  // replaces the owner's locks in the partition.
  void acquire(PartitionId partition, LockRequest request, Done done);
  // `is_unused`: the owner has ended without writing them.
  void release(PartitionId partition, const LockOwner& owner, bool is_unused = false);
  // Releases one lock, named as it was requested.
  void release(PartitionId partition, const LockOwner& owner, const LockRange& range);
  // The client of a slow transaction lives. Reads that wait for its keys go on without a lock.
  // Without ranges it renews the reservation of that age.
  void renew(PartitionId partition, Timestamp age, const std::vector<LockRange>& ranges);
  // The locks of the request end after `terms.lasts` at the latest.
  void shorten(PartitionId partition, const LockRequest& request);
  void hold_wide(PartitionId partition, const LockOwner& owner, WideLock lock);
  // The owner's wide lock lasts that much longer at most.
  void end_wide(PartitionId partition, const LockOwner& owner, Duration after = {});
  // Serves `txn-lock` and `txn-unlock`.
  void serve(Request&& request, Callback<void(Response&&)> done);
  // Ends the locks and waits at positions that have another leader or another partition now.
  void leader_changed();

  // The holders of locks, once for each partition. It must not outlive this object.
  OpenTransactions::Source open_transactions();

  // Null: the partition has no locks and no waiters.
  const LockTable* table(PartitionId partition) const;
  // Whether an explicit or firm lock blocks the write.
  bool is_locked(PartitionId partition, LockRequest write);

  bool has_contended_keys() const { return !reads_.empty(now()); }
  // Whether a first attempt's read locks the key, and for how long.
  bool is_contended(std::string_view position) const { return reads_.allows(position, now()); }
  Duration read_lock_lasts(std::string_view position) const {
    return reads_.lasts(position, now());
  }
  Duration read_lock_lasts(std::span<const LockRange> ranges) const {
    return reads_.lasts(ranges, now());
  }
  // Whether transactions that restart have lately written it under a lock.
  bool has_queue(std::string_view position) const { return queued_.score(position, now()) > 0; }
  // Counts a conflict. If `written` has the key, all of them are contended.
  void on_conflict(std::string_view key, const std::vector<LockRange>& written = {});

  bool has_turns() const { return !turns_.empty(now()); }
  // As in EarnedTurns.
  bool has_turn(std::string_view position, uint64_t reader) const {
    return turns_.has_turn(position, now(), reader);
  }
  std::optional<Turn> take_turn(std::string_view position, uint64_t reader) {
    return turns_.take_turn(position, now(), reader);
  }
  void keep_place(std::string_view position, const Turn& turn) {
    turns_.keep_place(position, turn);
  }
  LockTerms turn_terms(std::string_view position, const Turn& turn) const;
  void on_read_in_turn(std::string_view position) { turns_.on_read(position, now()); }
  // The exclusive ones. Null: there is one, or there are too many.
  static Turn::Keys turn_keys(const std::vector<LockRange>& ranges);
  // A conditional write has failed, and earns the turn. It arrived at `received`.
  void on_lost(const std::string& position, Turn turn, Time received);
  // A conditional write has held, and ends the turn at the key.
  void on_won(PartitionId partition, const std::string& position);

  size_t tables() const { return tables_.size(); }
  size_t waiters() const { return waiters_.size(); }

 private:
  struct Waiter {
    PartitionId partition;
    std::string piece;
    Time since;
    Done done;
  };

  Time now() const { return host_.clock->now(); }
  void mark(const std::vector<LockRange>& written, bool is_queued);
  void note_wait(const LockTerms& terms, const LockTable::Decision& blocked);
  void note_holds(LockTable& table);
  // The waiters of that kind go on without a lock.
  void dismiss(LockTable& table, const std::string& position, LockKind kind);
  // Runs `change` on the partition's table, if it has one, and ends the waits that can end.
  void update(PartitionId partition, const auto& change);
  void end_wait(uint64_t number, Outcome outcome);
  void resolve(LockTable& table);
  // Runs the callbacks of ended requests, which may call this class again.
  void notify();
  void on_timer();

  Host& host_;
  Activity& activity_;
  const Leaders leaders_;
  RandomStream random_;
  std::map<PartitionId, LockTable> tables_;
  std::map<uint64_t, Waiter> waiters_;
  std::deque<std::pair<Done, Outcome>> ended_;
  bool is_notifying_ = false;
  Speculation reads_, turns_;
  ContendedKeys queued_{1};  // by position
  uint64_t next_ = 1;
  Timestamp last_age_;
  Timer timer_{*host_.clock};
};

}  // namespace kahuna::node
