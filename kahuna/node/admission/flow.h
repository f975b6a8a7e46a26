// The state of admission for one connection. A connection at another node or loop has a Flow here
// too, without an address or a user's name.
//
// A flow is sparse, as in FQ-CoDel (RFC 8290), while it has no backlog and little work in flight.
// Any other flow is a bulk load. A bulk load may also consist of many connections with one small
// request each. So a connection that never pauses is sparse only while its whole pool is.
#pragma once

#include <cstdint>
#include <optional>

#include "kahuna/node/admission/window.h"
#include "kahuna/node/api/clients/client_connection.h"
#include "kahuna/node/api/waiting.h"
#include "runtime/callback.h"
#include "runtime/lazy_deque.h"

namespace kahuna::node {

// The connections of one user, host and protocol on one loop. They stand for one program.
struct Pool final : Counted {
  // Without the connections that are a bulk load on their own. A program often takes its locks
  // beside its pipelines.
  WorkInFlight in_flight;
  Time bulk_until;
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
  bool never_pauses(Time now) const { return rested_at > now + (RecentFlag::kLasts / 2); }
  bool is_sparse(Time now) const {
    return now >= bulk_until && !(never_pauses(now) && pool && now < pool->bulk_until);
  }
  // `rested_at` runs ahead of the clock while requests are open for over a quarter of the time.
  void count_request(Time began, Time now) {
    rested_at =
        std::min(std::max(rested_at, began) + ((now - began) * 4), now + RecentFlag::kLasts);
  }

  // Some of these requests may have ended. `steps` come first.
  LazyDeque<Queued> steps, queue;
  bool is_scheduled = false;  // it is in the fair queue, or waits for its user's rate
  // One of its requests had a timeout that suits the large window. Later ones may have less time
  // only because they have waited in the client.
  bool has_time_for_bulk = false;
  WorkInFlight in_flight;
  uint32_t open = 0;      // requests that are queued or in flight
  uint32_t urgent = 0;    // those that have passed the queue as urgent
  uint32_t acquires = 0;  // queued requests for locks, which a release must not overtake
  // The newest write that has queued. A write with a lower number is a retry, which has waited before.
  uint64_t writer = 0, sequence = 0;
  Time bulk_until, rested_at;
  CountedPtr<Pool> pool;  // null: the connection is at another node or loop
  // The work of the next response, from the sizes of the last ones.
  uint32_t point_response_us = 0;
  std::optional<uint32_t> range_response_us;  // none: it has read no range yet
};

}  // namespace kahuna::node
