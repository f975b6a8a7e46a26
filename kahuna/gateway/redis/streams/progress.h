// A group's count of read entries, and its lag. Deleted entries can make both unknown, as in Redis.
#pragma once

#include "kahuna/gateway/redis/streams/access.h"

namespace kahuna::gateway::redis::streams {

// Moves the group to its next entry.
void advance_group(const Stream& stream, Group& group, StreamId id);
// The entries that the group has yet to receive.
std::optional<int64_t> lag_of(const Stream& stream, const Group& group);

}  // namespace kahuna::gateway::redis::streams
