// The state of admission for one connection. A connection at another node or loop has a Flow here
// too, without an address or a user's name.
#pragma once

#include <cstdint>
#include <optional>

#include "kahuna/node/api/clients/client_connection.h"
#include "kahuna/node/api/waiting.h"
#include "runtime/callback.h"
#include "runtime/lazy_deque.h"

namespace kahuna::node {

// A sum of admitted work. Work leaves it when its request ends, or at the end of the next period.
// So a request that waits for something else than the node's resources blocks nobody for long.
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
  void add(uint32_t period, uint32_t work_us) {
    at(period);
    newer_ += work_us;
  }
  // `period` is that of its add().
  void remove(uint32_t period, uint32_t work_us) {
    if (period == period_) newer_ -= work_us;
    if (period + 1 == period_) older_ -= work_us;
  }

 private:
  uint32_t period_ = 0;
  uint64_t newer_ = 0, older_ = 0;
};

// The connections of one user, host and protocol on one loop. They stand for one program.
struct Pool final : Counted {
  WorkInFlight in_flight;
  Time greedy_until;  // it has exceeded its allowance lately
  uint32_t connections = 0;
};

struct Flow final : ClientConnection {
  struct Queued {
    Token permit = 0;
    Callback<void()> on_admitted;
  };

  static Flow* of(const MemoryAccount* account) {
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-static-cast-downcast): only Connections makes them
    return static_cast<Flow*>(ClientConnection::of(account));
  }

  LazyDeque<Queued>& next_queue() { return steps.empty() ? queue : steps; }

  // Some of these requests may have ended. `steps` come first.
  LazyDeque<Queued> steps, queue;
  bool is_scheduled = false;  // it is in the fair queue, or waits for its user's rate
  WorkInFlight in_flight;
  uint32_t open = 0;      // requests that are queued or in flight
  uint32_t urgent = 0;    // those that have passed the queue as urgent
  uint32_t acquires = 0;  // queued requests for locks, which a release must not overtake
  // The newest write that has queued. A write with a lower number is a retry, which has waited before.
  uint64_t writer = 0, sequence = 0;
  Time greedy_until;  // the connection or its pool has exceeded the allowance lately
  // The connection itself has exceeded the allowance, so its work does not count for its pool.
  bool is_greedy_alone = false;
  CountedPtr<Pool> pool;  // null: the connection is at another node or loop
  // Each request adds a multiple of its latency. So it runs ahead unless the client pauses.
  Time rested_at;
  // The work of the next response, from the sizes of the last ones.
  uint32_t point_response_us = 0;
  std::optional<uint32_t> range_response_us;  // none: it has read no range yet
};

}  // namespace kahuna::node
