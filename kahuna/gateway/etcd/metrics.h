// The metrics that etcd's alerts and dashboard read, for the keyspace of one port.
#pragma once

#include "kahuna/gateway/etcd/context.h"
#include "kahuna/gateway/operators/site.h"

namespace kahuna::gateway::etcd {

// Both outlive the result.
operators::MoreMetrics metrics_of(ServerContext& context, Space& space);

}  // namespace kahuna::gateway::etcd
