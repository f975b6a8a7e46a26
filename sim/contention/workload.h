// The workload `contention`: many clients write a few keys.
#pragma once

#include "sim/workloads/family.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim::contention {

const Family* family();
// If the run has this workload: bounds its arrivals, opens the ports, and attaches a transcript.
// `is_healthy` is that of the Transcript.
void prepare(const Spec& spec, WorkloadState& state, bool is_healthy);

}  // namespace kahuna::sim::contention
