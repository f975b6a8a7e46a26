// The model's commands that combine collections, or move elements between them (model.h).
#pragma once

#include "sim/frontends/redis/model/model.h"

namespace kahuna::sim::redis {

// Unions, intersections and differences.
Value combine_collections(Store& store, const Command& command);
// SMOVE, LMOVE and their like. The source is absent or has the command's type.
Value move_element(Store& store, const Command& command);
// ZRANGESTORE
Value store_range(Store& store, const Command& command);
// The pops that take several keys. A blocking pop times out.
Value pop_from_first(Store& store, const Command& command);
// SORT and SORT_RO. Elements of equal weight sort by their own texts.
Value sort_collection(Store& store, const Command& command);

}  // namespace kahuna::sim::redis
