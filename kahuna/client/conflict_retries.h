// The back-off and the deadline for retries of a transaction after conflicts.
#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "kahuna/access/users.h"
#include "kahuna/client/client.h"
#include "runtime/backoff.h"
#include "runtime/deadline.h"
#include "runtime/reason.h"

namespace kahuna::client {

class ConflictRetries {
 public:
  static constexpr Duration kTimeoutMax = Duration::seconds(300);

  ConflictRetries(Host& host, Client& client, Duration timeout)
      : host_(host),
        random_(host.random("transactions", client.draw())),
        deadline_(host_.clock->now(), std::min(timeout, kTimeoutMax)) {}

  Duration left() const { return deadline_.end() - host_.clock->now(); }
  // Adds the time of a large transaction. Only the longest one counts.
  void extend(Duration extra) {
    if (extra > extra_) deadline_.extend(extra - std::exchange(extra_, extra));
  }
  // nullopt: another attempt would not learn its outcome before the deadline.
  std::optional<Time> next() {
    const auto half = static_cast<uint64_t>(backoff_.next().nanos() / 2);
    const Time at =
        host_.clock->now() + Duration::nanos(static_cast<int64_t>(half + random_.below(half + 1)));
    if (at >= deadline_.end_of_wait()) return std::nullopt;
    return at;
  }
  // `key`: of the last conflict, or empty.
  static Error over(std::string_view key = {}) {
    return {ErrorCode::kTimeout, Reason::kConflict,
            "other clients changed or locked " +
                (key.empty() ? "the transaction's keys" : "the key " + access::shown(key)) +
                " in each of its attempts; it was not committed"};
  }

 private:
  Host& host_;
  RandomStream random_;
  Deadline deadline_;
  Duration extra_;
  Backoff backoff_{Duration::millis(1), Duration::millis(100)};
};

}  // namespace kahuna::client
