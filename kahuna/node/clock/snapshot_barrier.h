// The barrier for writes that a loop keeps while a strict snapshot is taken (strict_snapshots.h).
//
//   SB1 while it stands, each write waits for a timestamp that is requested after its arrival. So a
//       write that begins after the snapshot was issued gets a version above it;
//   SB2 a write waits for kWaitMax at most. It then goes on, and the barrier is lost;
//   SB3 writes go on in the order of their arrival.
//
// A write waits for one round trip, and never for the other partitions. Lives on one loop.
#pragma once

#include <deque>
#include <set>

#include "kahuna/node/api/interfaces.h"
#include "runtime/timer.h"

namespace kahuna::node {

// The `limit` of a `txn-barrier` that concerns this barrier, and no transaction.
inline constexpr uint32_t kOfSnapshot = 1;

class SnapshotBarrier {
 public:
  static constexpr Duration kWaitMax = Duration::millis(500);
  static constexpr Duration kLasts = Duration::seconds(10);  // if nobody lowers it

  // Both outlive it.
  SnapshotBarrier(Clock& clock, TimeSource& time) : clock_(clock), time_(time) {}

  // The barrier of any other snapshot is lost.
  void raise(uint64_t snapshot, PartitionId partition);
  // Returns whether the barrier has stood ever since raise().
  bool lower(uint64_t snapshot, PartitionId partition);

  // True: a write must wait().
  bool delays_writes() const { return !partitions_.empty() || !writes_.empty(); }
  // `done` runs in a later turn.
  void wait(Callback<void()> done);
  size_t waiters() const { return writes_.size(); }

 private:
  struct Write {
    Callback<void()> done;
    Time until;
  };
  void request_timestamp();
  // Lets the writes go on, up to the one with that number. Without a barrier all go on.
  void release(uint64_t last);

  Clock& clock_;
  TimeSource& time_;
  uint64_t snapshot_ = 0;
  std::set<PartitionId> partitions_;  // for which the barrier stands
  std::deque<Write> writes_;
  // Counts of writes: all, those that a requested timestamp serves, and those that have gone on.
  uint64_t arrived_ = 0, requested_ = 0, released_ = 0;
  Timer request_timer_{clock_}, wait_timer_{clock_}, expiry_timer_{clock_};
};

}  // namespace kahuna::node
