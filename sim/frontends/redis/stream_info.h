// XINFO in the model (model.h).
#pragma once

#include "sim/frontends/redis/arguments.h"
#include "sim/frontends/redis/stream_state.h"

namespace kahuna::sim::redis {

Value inspect_stream(const StreamState& stream, Arguments words, TimeBounds now);

}  // namespace kahuna::sim::redis
