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
#include <set>

#include "kahuna/node/api/activity.h"
#include "kahuna/node/api/clients/open_transactions.h"
#include "kahuna/node/api/request.h"
#include "kahuna/node/lock_table/lock_table.h"
#include "kahuna/node/transactions/losses.h"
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
  // `done` runs once, perhaps inside this call.
  void acquire(PartitionId partition, LockRequest request, Done done);
  // `is_unused`: the owner has ended without writing them.
  void release(PartitionId partition, const LockOwner& owner, bool is_unused = false);
  // Releases one lock, named as it was requested.
  void release(PartitionId partition, const LockOwner& owner, const LockRange& range);
  // The client of a slow transaction lives. Reads that wait for its keys go on without a lock.
  // Without ranges it renews the reservation of that age.
  void renew(PartitionId partition, Timestamp age, const std::vector<LockRange>& ranges);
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
  void add_waits(std::vector<TransactionWait>& waits) const;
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
  // Counts a conflict. If `written` has the key, all of them are contended.
  void on_conflict(std::string_view key, const std::vector<LockRange>& written = {});

  bool has_turns() const { return !turns_.empty(now()); }
  // As in Losses, while the key gives turns.
  bool has_turn(std::string_view position, uint64_t reader) const {
    return turns_.allows(position, now()) && losses_.has(position, reader, now());
  }
  std::optional<Loss> take_turn(std::string_view position, uint64_t reader);
  // The read has waited in vain. Its client keeps its place for the next one.
  void keep_place(std::string position, Loss turn) {
    losses_.add({std::move(position)}, std::move(turn), now());
  }
  LockTerms turn_terms(std::string_view position, Timestamp age, uint64_t client) const;
  void on_read_in_turn(std::string_view position) { turns_.on_read(position, now()); }
  // A conditional write of these keys arrives, or has failed before it could arrive.
  void on_conditional_write(const LockRequest& write);
  // The conditional write has failed. It earns a turn at its exclusive keys in this partition.
  void on_lost(PartitionId partition, const LockRequest& write);
  // A conditional write has held, and ends the turn of its rank.
  void on_won(PartitionId partition, const LockRequest& write);
  // After one of these two, for a compare-and-swap of one key. The next read of a fast loop would take the turn of a slow one
  // with the same client, or with none. So while loops race each other, a winner passes its turn on.
  void on_swap(const LockRequest& write, Revision revision, bool has_won);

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
  void mark(const std::vector<LockRange>& written);
  void note_wait(const LockTerms& terms, const LockTable::Decision& blocked);
  void note_holds(LockTable& table);
  // The key's speculative waiters go on without a lock: those for turns, or all others.
  void dismiss(LockTable& table, const std::string& position, bool turns);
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
  Losses losses_;                     // by position
  std::set<uint64_t> named_readers_;  // their losses are not offered to other reads
  uint64_t next_ = 1;
  Timestamp last_age_;
  Timer timer_{*host_.clock};
};

}  // namespace kahuna::node
