// The commands on streams in the model (model.h). No read blocks.
#pragma once

#include "sim/frontends/redis/model/model.h"

namespace kahuna::sim::redis {

// Runs any command whose name begins with X.
Value apply_to_stream(Store& store, const Command& command, Moment& moment);

}  // namespace kahuna::sim::redis
