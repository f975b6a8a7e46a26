// The cluster client of the compat operations, and the conversions that all of them need.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "kahuna/gateway/compat/operations.h"
#include "kahuna/gateway/server/requests.h"
#include "kahuna/txn/timeline.h"

namespace kahuna::gateway::compat {

class Cluster : public Requests {
 public:
  // Requests wait out leader changes for so long. Clients of Kahuna for .NET set no deadline.
  static constexpr Duration kRequestTimeout = Duration::seconds(15);

  Cluster(Host& its_host, Fibers& its_fibers, node::FrontendApi& its_service)
      : Requests(its_host, its_fibers, its_service, "original", kRequestTimeout) {
    router.wait_behind_own_reads(kRequestTimeout);
  }

  // The snapshot with all writes up to that moment; kLatest for none. A future moment means now.
  Result<Timestamp> snapshot_at(Suspend s, const Moment& at);
  // A new timestamp of the cluster's clock.
  Result<Timestamp> now(Suspend s);
  node::NodeStatus status(Suspend s);  // of this node

  Moment in_ms(int64_t ms) const { return {.ms = wall_ms() + ms}; }
  // The expiry time for that time to live; none for 0.
  Moment expiry(uint64_t ttl_ms) const {
    return ttl_ms > 0 ? in_ms(static_cast<int64_t>(ttl_ms)) : Moment();
  }
};

inline Moment moment_of(Timestamp version) {
  if (version <= kTimelineBegins) return {};
  return {.ms = static_cast<int64_t>(txn::millis_of(version)),
          .counter = static_cast<uint32_t>(version.value() & 0xffff)};
}

// kRetry only if it has provably not happened.
Type type_of(const Error& error, bool writes);

}  // namespace kahuna::gateway::compat
