// Authenticates a call, selects its keyspace, and runs its method.
//
//   ED1 no method runs before the node serves, and before the call's user and keyspace are known;
//   ED2 a long call ends when the node stops, when its user loses access to the keyspace, and when
//       it requires a leader and there is none.
#pragma once

#include "kahuna/gateway/etcd/methods.h"

namespace kahuna::gateway::etcd {

std::shared_ptr<grpc::Handler> dispatch(CallPtr call);

}  // namespace kahuna::gateway::etcd
