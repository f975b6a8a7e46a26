// Authorizes the use of leases. A lease has no owner, so a user needs the rights on its keys to
// renew it, revoke it or attach a key to it.
#pragma once

#include <vector>

#include "kahuna/gateway/etcd/call.h"

namespace kahuna::gateway::etcd {

// Runs `then` if the user may write all keys of these leases, and fails the call otherwise. The id 0 and leases that do
// not exist pass. `then` runs at once for a user that may write the whole keyspace.
void if_may_use_leases(Call& call, std::vector<int64_t> leases, Callback<void(Call&)> then);

// The leases that its puts name, also in branches that are not taken.
std::vector<int64_t> leases_named_in(const Step& step);

}  // namespace kahuna::gateway::etcd
