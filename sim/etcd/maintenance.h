// The calls of etcd's services Maintenance and Cluster that leave the keys alone.
#pragma once

#include "sim/etcd/caller.h"

namespace kahuna::sim::etcd {

// Sends one such call. A reply that docs/reference/etcd.md does not allow goes to Transcript::mismatches.
void check_maintenance_call(Caller& caller, RandomStream& random);

}  // namespace kahuna::sim::etcd
