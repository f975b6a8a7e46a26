// The life of a private keyspace, in the native protocol: import, deletion, and reuse of its name.
#pragma once

#include "runtime/fiber.h"
#include "sim/workloads/family.h"

namespace kahuna::sim::etcd {

// Ends at the first error. A wrong reply goes into Transcript::mismatches.
void run_lifecycle(Suspend s, Issuer& issuer, const std::string& name, RandomStream random);

}  // namespace kahuna::sim::etcd
