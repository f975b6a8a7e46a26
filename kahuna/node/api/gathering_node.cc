#include "kahuna/node/api/gathering_node.h"

#include "schemas/body.h"
#include "schemas/placement_generated.h"

namespace kahuna::node {

NodeId read_gathering_node(Meta& meta) {
  const auto record = meta.read(kOrdersKey);
  if (!record || !*record) return {};
  const auto orders = Body<placing::Orders>::read((*record)->value);
  return orders ? NodeId((*orders)->gathering_node()) : NodeId();
}

}  // namespace kahuna::node
