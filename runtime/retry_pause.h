// The pause before a request to the cluster is sent again.
#pragma once

#include <algorithm>
#include <cstdint>

#include "runtime/error.h"
#include "runtime/random.h"
#include "runtime/time.h"

namespace kahuna {

// Pause number `pauses`, from 0, after the error `cause`: jittered, and doubling from 5 to 200 ms.
// It stays at 50 ms for the two seconds that an election may take, unless the cause is overload.
inline Duration retry_pause(uint32_t pauses, ErrorCode cause, RandomStream& random) {
  constexpr uint32_t kDoublingsMax = 6, kPausesOfAnElection = 56;
  const bool is_urgent = pauses < kPausesOfAnElection && cause != ErrorCode::kOverloaded &&
                         cause != ErrorCode::kNoSpace;
  const Duration longest = std::min(Duration::millis(5 << std::min(pauses, kDoublingsMax)),
                                    Duration::millis(is_urgent ? 50 : 200));
  const auto half = static_cast<uint64_t>(longest.nanos() / 2);
  return Duration::nanos(static_cast<int64_t>(half + random.below(half + 1)));
}

}  // namespace kahuna
