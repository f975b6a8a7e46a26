// Reads the gathering node from meta, for the parts that do not depend on the balancer.
#pragma once

#include "kahuna/node/api/meta.h"
#include "runtime/ids.h"

namespace kahuna::node {

inline constexpr const char* kOrdersKey = "__kahuna:placement";  // balancer/ledger.h

// None: leaders are always spread, no node was chosen yet, or the record cannot be read now.
NodeId read_gathering_node(Meta& meta);

}  // namespace kahuna::node
