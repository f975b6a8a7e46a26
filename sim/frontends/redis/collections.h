// The lists, sets and sorted sets of the model (model.h). Scores are whole numbers.
#pragma once

#include "sim/frontends/redis/model.h"

namespace kahuna::sim::redis {

// The command's key is absent or has the command's type.
Value apply_to_collection(Store& store, const Command& command);

}  // namespace kahuna::sim::redis
