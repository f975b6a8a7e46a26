// A leader ends a request's wait shortly before its deadline, so that the refusal arrives in time.
// Another attempt would lose that margin, and end with kUnknown.
#pragma once

#include "runtime/error.h"
#include "runtime/time.h"

namespace kahuna::node {

// True: the request is not sent again. Its attempt had `timeout`, and `left` remains until the
// request's deadline. A refusal with the reason kQueueTimeout may have moved that deadline.
inline bool is_late_refusal(ErrorCode code, Duration timeout, Duration left) {
  const bool may_have_waited = code == ErrorCode::kOverloaded || code == ErrorCode::kTimeout ||
                               code == ErrorCode::kUnavailable;
  return may_have_waited && left < timeout / 4;
}

}  // namespace kahuna::node
