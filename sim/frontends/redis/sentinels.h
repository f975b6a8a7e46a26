// The part of the workload `redis` that asks nodes for the master, as the clients of Sentinel do.
//
//   RN1 a node names a Redis port, or none;
//   RN2 after healing, the nodes that serve come to name the same master.
#pragma once

#include "sim/frontends/redis/caller.h"

namespace kahuna::sim::redis {

inline constexpr std::string_view kSentinelKey = "redis-sentinel";

void ask_sentinel(Suspend s, Caller& caller, uint64_t arrival, RandomStream& random);
void check_healed_sentinels(Suspend s, Caller& caller, Issuer::Done done);

}  // namespace kahuna::sim::redis
