#include "kahuna/node/clock/snapshot_barrier.h"

#include <utility>

#include "runtime/probe.h"

namespace kahuna::node {

void SnapshotBarrier::raise(uint64_t snapshot, PartitionId partition) {
  if (std::exchange(snapshot_, snapshot) != snapshot) partitions_.clear();
  partitions_.insert(partition);
  expiry_timer_.start_after(kLasts, [this] { partitions_.clear(); });
}

bool SnapshotBarrier::lower(uint64_t snapshot, PartitionId partition) {
  const bool has_stood = snapshot == snapshot_ && partitions_.erase(partition) > 0;
  if (partitions_.empty()) expiry_timer_.cancel();
  return has_stood;
}

void SnapshotBarrier::wait(Callback<void()> done) {
  SOMETIMES(write_waits_for_a_strict_snapshot);
  writes_.push_back({std::move(done), clock_.now() + kWaitMax});
  ++arrived_;
  release(released_);
}

void SnapshotBarrier::request_timestamp() {
  requested_ = arrived_;
  time_.request([this, last = arrived_](Timestamp) { release(last); }, writes_.back().until);
}

void SnapshotBarrier::release(uint64_t last) {
  if (last > released_ && partitions_.empty()) last = arrived_;
  while (released_ < last) {
    Callback<void()> done = std::move(writes_.front().done);
    writes_.pop_front();
    ++released_;
    done();
  }
  if (writes_.empty()) {
    request_timer_.cancel();
    return wait_timer_.cancel();
  }
  if (wait_timer_.deadline() != writes_.front().until)
    wait_timer_.start_at(writes_.front().until, [this] {
      SOMETIMES(snapshot_barrier_is_lost);
      partitions_.clear();
      release(arrived_);
    });
  if (requested_ == arrived_) return;
  // Requests overlap on a slow link, where a write cannot wait for two round trips.
  constexpr Duration kRequestInterval = Duration::millis(50);
  const Time due = clock_.now() + (requested_ > released_ ? kRequestInterval : Duration());
  if (due < request_timer_.deadline())
    request_timer_.start_at(due, [this] { request_timestamp(); });
}

}  // namespace kahuna::node
