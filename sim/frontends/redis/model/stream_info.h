// XINFO in the model (model.h).
#pragma once

#include "sim/frontends/redis/model/arguments.h"
#include "sim/frontends/redis/model/stream_state.h"

namespace kahuna::sim::redis {

Value inspect_stream(const StreamState& stream, Arguments words, TimeBounds now);

}  // namespace kahuna::sim::redis
