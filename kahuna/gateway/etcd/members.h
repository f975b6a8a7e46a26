// etcd's methods about the cluster: its members, their addresses, and the leader of a keyspace.
#pragma once

#include "kahuna/gateway/etcd/call.h"

namespace kahuna::gateway::etcd {

// Lets the frontends of other nodes learn the address of this one.
void announce(ServerContext& context, const Address& listens);

void list_members(Call& call);
void show_status(Call& call);
void move_leader(Call& call);
void serve_alarm(Call& call);
void defragment(Call& call);

}  // namespace kahuna::gateway::etcd
