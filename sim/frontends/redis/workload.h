// The workload `redis`: clients of the Redis port, on private keys (sessions.h), on shared
// ones (lists.h, limiter.h, queues.h) and on channels (channels.h).
#pragma once

#include "sim/workloads/family.h"

namespace kahuna::sim {
class FaultSet;
struct WorldOptions;
}  // namespace kahuna::sim

namespace kahuna::sim::redis {

const Family* family();
// Adapts a run that has the workload, and attaches the transcript to its history.
void prepare(const Spec& spec, WorkloadState& state, const FaultSet& faults,
             const WorldOptions& world, bool uses_rocks);

}  // namespace kahuna::sim::redis
