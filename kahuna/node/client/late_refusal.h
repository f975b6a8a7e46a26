// A leader ends a request's wait for a key shortly before its deadline, so that the
// refusal arrives in time. Another attempt would lose that margin, and end with kUnknown.
#pragma once

#include "runtime/error.h"
#include "runtime/probe.h"
#include "runtime/time.h"

namespace kahuna::node {

// True: the request is not sent again. Its attempt had `timeout`, of which `left` remains.
inline bool is_late_refusal(ErrorCode code, Duration timeout, Duration left) {
  return (code == ErrorCode::kOverloaded || code == ErrorCode::kTimeout) && left < timeout / 4 &&
         !MUTANT(late_refusal_is_retried);
}

}  // namespace kahuna::node
