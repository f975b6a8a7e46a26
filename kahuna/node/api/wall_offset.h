// What a node knows of a member's wall clock (cluster/wall_offsets.h).
#pragma once

#include <optional>

#include "runtime/ids.h"
#include "runtime/time.h"

namespace kahuna::node {

struct WallOffset {
  NodeId node;
  // Bounds of the member's time of day minus this node's monotonic time. None: unknown.
  std::optional<Duration> least, most;
};

}  // namespace kahuna::node
