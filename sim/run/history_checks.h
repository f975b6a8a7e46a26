// Runs all checkers of a finished run's history.
#pragma once

#include "sim/checkers/checker.h"
#include "sim/cluster/checker_clock.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim {

// Returns the first violation, or else the first check that could not decide.
Judgement check_whole_history(const WorkloadState& state, const ClockBounds& bounds);

}  // namespace kahuna::sim
