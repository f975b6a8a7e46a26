// The workload `records`, and its presets. README.md describes them.
#pragma once

#include "sim/workloads/family.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim::records {

const Family* family();
// `ephemerals`, `expiry`, `leases` and `sequences` draw only some themes of it (draws.h).
std::span<const Family* const> presets();

// Bounds the rate, opens the ports and attaches a Transcript, if the run has any of these.
void prepare(const Spec& spec, WorkloadState& state);

}  // namespace kahuna::sim::records
