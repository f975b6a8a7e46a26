#pragma once

#include "sim/workloads/family.h"

namespace kahuna::sim {

// The workload `models`: model tests (model_test.h) under faults, and one of each subject after
// healing.
const Family* models_family();

}  // namespace kahuna::sim
