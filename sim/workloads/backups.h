#pragma once

#include "sim/workloads/family.h"

namespace kahuna::sim {

const Family* backups_family();

}  // namespace kahuna::sim
