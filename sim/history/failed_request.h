// A request that ended with an error, as its client saw it. An operation of the history may consist
// of many requests, and may go on after an error. So each protocol's client notes these by itself.
//
// A reply that reports the state of the data is no error: a condition that does not hold, the
// conflict of a single attempt, a taken lock, or a key of the wrong type.
#pragma once

#include <string>

#include "runtime/error.h"
#include "runtime/time.h"

namespace kahuna::sim {

enum class Api : uint8_t { kNative, kRedis, kEtcd, kHttp };  // kHttp: REST and gRPC

struct FailedRequest {
  Api api = Api::kNative;
  std::string request;  // for people
  // Frontends map their errors to the nearest code. kTimeout: the client has stopped waiting.
  Error error{ErrorCode::kUnknown};
  Time began, ended;             // true time
  Duration timeout;              // its deadline is no shorter than this; zero: it has none
  bool names_a_version = false;  // it reads the past, at a version of any age
};

}  // namespace kahuna::sim
