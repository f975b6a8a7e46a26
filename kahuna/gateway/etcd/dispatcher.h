// Takes a call from its headers to its method.
//
//   R1 no method runs before the node serves, and the call's user and keyspace are known;
//   R2 a long call ends when the node stops, when its user loses the keyspace, and without a leader if it asked for one.
#pragma once

#include "kahuna/gateway/etcd/methods.h"

namespace kahuna::gateway::etcd {

std::shared_ptr<grpc::Handler> dispatch(CallPtr call);

}  // namespace kahuna::gateway::etcd
