// Sends the query of partition/state/usage.h to all partitions, and adds up their pages.
#pragma once

#include <vector>

#include "kahuna/keyspace/messages.h"
#include "kahuna/node/client/router.h"
#include "kahuna/node/routing/service.h"
#include "kahuna/partition/state/usage.h"

namespace kahuna::node {

// The request that sends the query for these positions.
Request usage_request(partition::UsageQuery query, partition::PositionRange range);

struct UsageWalk {
  // So many rows of prefixes or leases remain. The smallest prefixes become kOtherPrefixes.
  static constexpr size_t kRowsMax = 5'000;

  // For kGroups and kLeases. The rows are ordered by kind and name. Of too many leases, those
  // after `query.after` with the lowest ids remain.
  Result<std::vector<partition::UsageRow>> rows(Suspend s, partition::UsageQuery query) const;
  // One row for each prefix. kUnavailable: a partition still counts, or has just been split or merged.
  Result<std::vector<partition::UsageRow>> try_prefixes(Suspend s,
                                                        const partition::UsageQuery& query) const;
  Result<keyspace::Status> keyspace_status(Suspend s, const std::string& name) const;

  Service& service;
  Router& router;
  Time deadline;
};

}  // namespace kahuna::node
