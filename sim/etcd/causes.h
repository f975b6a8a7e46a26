// Finds a cause for each revision that no reply has claimed: a write with an unknown outcome, a step of a lock or an
// election, or the end of a lease. A cause serves one revision at most.
#pragma once

#include "sim/etcd/keyspace_history.h"

namespace kahuna::sim::etcd {

std::optional<int64_t> first_revision_without_cause(const KeyspaceHistory& past);

}  // namespace kahuna::sim::etcd
