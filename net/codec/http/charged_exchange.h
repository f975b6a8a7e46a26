// Charges an HTTP request to the memory account of its connection, for all sites and HTTP versions.
//
//   CE1 the head and each part of the body are charged before the site sees them. A request that
//       does not fit is refused at once, because half-read requests could block each other;
//   CE2 a complete request waits for memory to run in, for Limits::memory_timeout at most. Its
//       refusal arrives before the client's own timeout ends;
//   CE3 the site never sees the end of a refused request, so the client may send it again;
//   CE4 a request that runs keeps its place: it may add a little for its items, and a response that
//       fits in its charge is never refused;
//   CE5 small requests wait on a second account of their connection. So they do not use up its
//       guaranteed bytes, and one of them can always run.
#pragma once

#include <memory>

#include "net/codec/http/protocol.h"

namespace kahuna::gateway::http {

// Site::open() with these rules. `head.charge` is set.
std::unique_ptr<Exchange> open_charged(const ServerContext& context, Head head,
                                       std::shared_ptr<Response> response);

// For a site that has counted the items of a request that runs. A large `more` is refused like new
// work, and does not wait, because running requests could block each other.
Result<> charge_items(MemoryCharge& running, size_t more);

}  // namespace kahuna::gateway::http
