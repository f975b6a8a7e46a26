// The ends of leases, for a copy of a key that cannot join its lease. Such a copy gets the lease's
// remaining time as its time to live, so it does not stay for ever.
#pragma once

#include <map>
#include <optional>

#include "kahuna/client/leases.h"
#include "runtime/fiber.h"

namespace kahuna::importer {

class LeaseEnds {
 public:
  explicit LeaseEnds(client::Client& client) : client_(client) {}

  // When the lease ends unless it is renewed, by this host's clock. None: it has ended.
  Result<std::optional<Time>> find(Suspend s, uint64_t lease) {
    const Time now = s.fibers().clock().now();
    if (const auto known = ends_.find(lease); known != ends_.end())
      if (!known->second || *known->second > now) return known->second;
    const auto start = [&](auto done) { client::show_lease(client_, lease, {}, std::move(done)); };
    ASSIGN_OR_RETURN(const auto shown, await<Result<std::optional<client::LeaseInfo>>>(s, start));
    return ends_[lease] = shown.transform(
               [&](const auto& its) { return s.fibers().clock().now() + its.left; });
  }
  // The next find() asks the cluster again.
  void forget(uint64_t lease) { ends_.erase(lease); }

 private:
  client::Client& client_;
  std::map<uint64_t, std::optional<Time>> ends_;
};

}  // namespace kahuna::importer
