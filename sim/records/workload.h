// The workload `records`: all protocols and all kinds of requests on a few shared keys.
#pragma once

#include "sim/workloads/family.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim::records {

const Family* family();
// If the run has this workload: bounds its arrivals, opens the ports, and attaches a transcript.
void prepare(const Spec& spec, WorkloadState& state);

}  // namespace kahuna::sim::records
