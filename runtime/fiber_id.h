// Identifies the running fiber, for records that join the calls of one fiber.
#pragma once

#include <cstdint>

namespace kahuna {

// No other fiber of this thread ever has this number. 0: no fiber runs.
uint64_t running_fiber_id();

}  // namespace kahuna
