// Gives the events of a watch the bytes of Redis' paged strings in place of their headers, as reads
// have them (partition/state/joined_strings.h).
#pragma once

#include "kahuna/node/routing/service.h"

namespace kahuna::node {

// `response` is that of a watch. The event of a collection has no value, and says so. That holds too
// for a string that is too long, or whose revision is no longer kept. If a read fails for another
// cause, the watch fails, and its client polls again.
void join_events(Service& service, Response&& response, Callback<void(Response&&)> done);

}  // namespace kahuna::node
