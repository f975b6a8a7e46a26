// The model's commands that combine collections, or move elements between them (model.h).
#pragma once

#include "sim/frontends/redis/model.h"

namespace kahuna::sim::redis {

// Unions, intersections and differences of two keys. Those of sorted sets have only the STORE form.
Value combine_collections(Store& store, const Command& command);
// SMOVE and LMOVE. The source is absent or has the command's type.
Value move_element(Store& store, const Command& command);
// SORT key ALPHA ASC|DESC LIMIT offset count [STORE key]
Value sort_collection(Store& store, const Command& command);

}  // namespace kahuna::sim::redis
