// The error of a retry whose first reply is not stored (partition/format/notes.h).
#pragma once

#include "runtime/error.h"

namespace kahuna::txn {

inline Error lost_result() {
  return {ErrorCode::kUnknown,
          "the request has taken effect, but its reply was lost, and its result was too large or "
          "too old to be stored; do not send it again as a new request"};
}

}  // namespace kahuna::txn
