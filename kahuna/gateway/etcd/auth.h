// The calls of etcd's service Auth that read or change the accounts of a keyspace (kahuna/accounts).
#pragma once

#include "kahuna/gateway/etcd/call.h"

namespace kahuna::gateway::etcd {

// Serves each of them, by the name of its method.
void manage_accounts(Call& call);

}  // namespace kahuna::gateway::etcd
