// The options of the parts that serve requests on every loop.
#pragma once

#include "kahuna/node/api/frontend.h"
#include "kahuna/node/routing/options.h"

namespace kahuna::node {

struct ServingOptions : RoutingOptions {
  // For so long after its last write a node keeps its timestamp fresh (clock/timestamps.h).
  Duration keep_fresh = Duration::seconds(600);
  // The frontend for clients of the native protocol. Empty: the node talks to nodes only.
  OpenNativeFrontend open_door;
  std::vector<OpenFrontend> fronts;  // for other protocols
};

}  // namespace kahuna::node
