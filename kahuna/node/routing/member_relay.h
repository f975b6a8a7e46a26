// Passes a request for one node's status or scrub on to that node, for a client that cannot reach
// it, as behind a load balancer.
//
// The request's value is the member's advertised address. The response repeats it as its body, so
// the client knows for which member the answer is.
#pragma once

#include <functional>

#include "kahuna/node/routing/service.h"

namespace kahuna::node {

// Wraps a handler whose response is a JSON object. A relayed object gains the field `relayed_by`.
// `service` outlives the result.
std::function<void(Call&&)> with_member_relay(Service& service, std::function<void(Call&&)> serve);

}  // namespace kahuna::node
