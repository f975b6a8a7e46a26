// The error of a request that has reached its deadline. It names what the request was waiting for.
#pragma once

#include <cstdint>
#include <string_view>

#include "runtime/error.h"

namespace kahuna::node {

enum class Awaited : uint8_t {
  // A write has not begun in these stages, and never will after its deadline.
  kAdmission,
  kUserLimit,
  kElection,   // the first one of a split's child
  kTimestamp,  // from the leader of meta
  kKeys,       // the locks or intents of other clients
  // A write may take effect from here on.
  kMajority,   // it commits a write, or confirms the leader for a read
  kLocalRead,  // the leader is confirmed, and reads its disk or expires due keys
  kOtherNode,
  kHandler,
};

inline bool has_begun(Awaited awaited) {
  return awaited >= Awaited::kMajority;
}

// kUnknown for a write that has begun. `node` is the name of this node.
Error timeout_error(Awaited awaited, bool writes, std::string_view node);

}  // namespace kahuna::node
