// Bounds the work of the requests that have begun on one loop, and have not ended.
//
// The window is measured, by Little's law: it is the work that ends within a target latency. For
// example, a disk of 8 MB/s ends 800 kB in 100 ms, so writes of 800 kB may be in flight. If they
// end sooner, the window grows. The target is much lower while a sparse client (flow.h) is active.
//
//   WIN1 work leaves the window after two periods, also if its request has not ended. A request may
//        wait for a lock at another node, whose holder waits for admission here;
//   WIN2 an empty window takes a request of any size. Beside a sparse client, a pause follows a
//        request that exceeds the window. Memory and compactions add pauses too
//        (../replica/memory_policy.h).
#pragma once

#include <cstdint>
#include <memory>

#include "kahuna/node/admission/options.h"
#include "kahuna/node/admission/sparse_clients.h"
#include "runtime/check.h"

namespace kahuna::node {

// The part that one request has of each WorkInFlight.
struct Share {
  uint32_t work_us = 0, period = 0;
};

// A sum of shares. A share leaves it by remove(), or at the end of the next period (WIN1).
class WorkInFlight {
 public:
  uint64_t at(uint32_t period) {
    if (period != period_) {
      older_ = period == period_ + 1 ? newer_ : 0;
      newer_ = 0;
      period_ = period;
    }
    return newer_ + older_;
  }
  void add(Share share) {
    at(share.period);
    newer_ += share.work_us;
  }
  void remove(Share share) {
    if (period_ - share.period > 1) return;
    uint64_t& sum = share.period == period_ ? newer_ : older_;
    CHECK_LE(share.work_us, sum);
    sum -= share.work_us;
  }

 private:
  uint32_t period_ = 0;
  uint64_t newer_ = 0, older_ = 0;
};

inline uint64_t work_us_of(Duration work) {
  return static_cast<uint64_t>(work.micros());
}

class Window {
 public:
  explicit Window(const AdmissionOptions& options) : options_(options) {}

  // Call it when now has reached period_end().
  void advance(Time now);
  uint32_t period() const { return period_; }
  Time period_end() const { return period_end_; }

  // Whether a request of the queue may begin.
  bool has_room(Time now) {
    return now >= paused_until_ &&
           (bulk.at(period_) < work_us_of(options_.window_min) || bulk.at(period_) < size_us(now));
  }
  // Sparse requests pass the queue, and wait only for each other.
  bool has_room_for_sparse(uint32_t work_us) {
    return sparse.at(period_) + work_us <= work_us_of(options_.delay / kLatencies);
  }
  bool is_nearly_empty() {
    return bulk.at(period_) + sparse.at(period_) <= work_us_of(options_.allowance);
  }
  // has_room() changes by then, even if no request ends.
  Time next_change(Time now) const { return now < paused_until_ ? paused_until_ : period_end_; }
  // A request that begins now ends within this time, unless it waits for other clients.
  Duration time_to_end() const { return latency_ * kLatencies; }

  // The shortest timeout with which a write can begin and end in the large window.
  Duration timeout_for_bulk() const { return options_.delay * (kLatencies - 1); }

  // The measurements, each of a request that has succeeded after `took`.
  // `may_pause`: this loop has done the work, and has a backlog.
  void count_bulk(uint32_t work_us, Duration took, bool may_pause, Time now);
  void count_latency(Duration took);
  // Of one replicated write. `was_alone`: the loop was nearly empty at its start and end.
  void count_write(Duration took, bool was_alone, Time now);

  // A write of a bulk load begins. It delays the next request by the two members below.
  void space_write(uint32_t work_us, Time now);

  WorkInFlight bulk, sparse;
  Duration write_interval;
  uint32_t write_pause_percent = 0;  // of the work of the write
  std::shared_ptr<SparseClients> sparse_clients = std::make_shared<SparseClients>();

 private:
  // A latency under load may be so many times the usual one, for example behind a group commit.
  static constexpr int64_t kLatencies = 4;

  Duration target(Duration delay) const { return delay + (idle_latency_ * (kLatencies - 1)); }
  uint64_t size_us(Time now);
  void forget_old_work(Time now);

  const AdmissionOptions options_;
  uint32_t period_ = 0;
  Time period_end_, paused_until_;
  Duration latency_;       // smoothed, of admitted requests
  Duration idle_latency_;  // smoothed, of a write in an idle cluster; 0: unknown
  double ended_us_ = 0;    // work that has ended within about target(options_.delay)
  Time ended_at_;          // the time of that sum
  Time drained_at_;        // work that began earlier must not refill the queues
  bool is_beside_sparse_ = false;
};

}  // namespace kahuna::node
