// Bounds the arrivals of a workload whose operations are expensive.
#pragma once

#include "sim/workloads/workload.h"

namespace kahuna::sim {

// Lowers the family's share until it gets about `most` arrivals a second. If the run has no other
// workload, it lowers the rate instead, unless that is pinned. A run that has drawn no arrivals gets `most`.
// False: the family has no share.
bool limit_arrivals(Workload& workload, const Family* family, uint64_t most, const Spec& spec);

}  // namespace kahuna::sim
