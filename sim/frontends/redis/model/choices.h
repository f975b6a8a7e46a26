// The model's commands that leave the server a choice (model.h). Each returns the server's `reply` if
// that is allowed, and otherwise an allowed one.
#pragma once

#include "sim/frontends/redis/model/model.h"

namespace kahuna::sim::redis {

// SPOP, SRANDMEMBER, HRANDFIELD and ZRANDMEMBER. The key is absent or has the command's type.
Value choose_members(Store& store, const Command& command, const Value& reply);
// HSCAN, SSCAN and ZSCAN, likewise. COUNT exceeds the size; databases.h checks cursors.
Value scan_members(const Store& store, const Command& command, const Value& reply);
// OBJECT and MEMORY USAGE
Value inspect_object(const Store& store, const Command& command, const Value& reply);

}  // namespace kahuna::sim::redis
