// Charges a request of any site, in either version of HTTP, to its connection's account.
//
//   CE1 the head and each part of the body are charged before the site sees them. A request that does
//       not fit is refused at once, because requests that waited half-read could block each other;
//   CE2 a whole request waits until there is room to run it, for Limits::memory_timeout at most;
//   CE3 the site has not seen the end of a refused request, so the client may send it again.
#pragma once

#include <memory>

#include "net/codec/http/protocol.h"

namespace kahuna::gateway::http {

// Site::open() with these rules. `head.charge` is set.
std::unique_ptr<Exchange> open_charged(const ServerContext& context, Head head,
                                       std::shared_ptr<Response> response);

}  // namespace kahuna::gateway::http
