// Moves a snapshot that this node has chosen above the expiry of a due key (../expiry/README.md).
#pragma once

#include "kahuna/node/api/frontend_api.h"
#include "kahuna/node/api/handlers.h"
#include "runtime/host.h"

namespace kahuna::node {

// Whether it is a read of a snapshot with a txn::Queue. The handler of such reads can move any
// snapshot, since it validates the transaction's earlier reads.
inline bool can_queue(const Request& read) {
  return read.at != kLatest && !read.command.value.empty() &&
         read.kind() == partition::kind_of(partition::RequestKind::Read);
}

// Returns the responder for `read`, whose snapshot is new. After an answer with a due key it has
// the key expired, and reads again at a later snapshot. `asker` gets the last response, by `until`.
CountedPtr<Responder> fresh_read(FrontendApi& service, Clock& clock, const Request& read,
                                 Time until, CountedPtr<Responder> asker);

}  // namespace kahuna::node
