#pragma once

#include "sim/workloads/family.h"

namespace kahuna::sim {

const Family* watches_family();

// Whether some events of this run may be gone from all nodes: for room, or with a disk or a member.
bool may_have_lost_events();

}  // namespace kahuna::sim
