// The router's error for a request of which an earlier attempt may have run (RTR2).
#pragma once

#include "runtime/error.h"
#include "runtime/reason.h"

namespace kahuna::node {

// The text and the reason of `last` may deny any effect.
inline Error as_unknown_outcome(Error last) {
  if (last.code == ErrorCode::kOverloaded)
    last.text.insert(0, "an earlier attempt may have taken effect; the last one: ");
  if (last.reason == Reason::kQueueTimeout) last.reason = Reason::kNone;
  if (last.code == ErrorCode::kVersion) {
    last.text.insert(0,
                     "an earlier attempt may have taken effect; the last one is not supported: ");
    last.reason = Reason::kLastAttemptUnsupported;
  }
  last.code = ErrorCode::kUnknown;
  return last;
}

// The last attempt has failed with kVersion. The caller may run the request itself, under its id.
inline bool was_last_attempt_unsupported(const Error& error) {
  return error.reason == Reason::kLastAttemptUnsupported;
}

}  // namespace kahuna::node
