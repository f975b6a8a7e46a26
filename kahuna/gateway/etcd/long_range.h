// Sends a range that is too long to hold in memory. A message of gRPC begins with its length, so
// the range is read twice at one revision: first to measure it, then to send it as fast as the client
// takes it. A sorted range keeps its keys in between, and its values only if they give the order.
#pragma once

#include "kahuna/gateway/etcd/call.h"

namespace kahuna::gateway::etcd {

// A reply with more bytes of pairs goes through send_long_range().
size_t joined_bytes_max(const Call& call);

// Finishes a Range, RangeStream or DeleteRange whose reply omits its pairs (keyspace/pages.h).
void send_long_range(Call& call, Step::What what, const Reply& reply);

}  // namespace kahuna::gateway::etcd
