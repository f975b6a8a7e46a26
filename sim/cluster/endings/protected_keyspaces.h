// A part of the ending `move`, in a cluster without users. Two keyspaces get accounts, as an import of
// etcd gives them. Clients with various credentials then use the native port. A request must pass
// exactly if its client is a root of each protected keyspace that it concerns. That also holds while a node
// restarts, and while the nodes cannot read the accounts.
#pragma once

#include "sim/cluster/endings/operator_machine.h"

namespace kahuna::sim {

// An Authority must live from this call on, since salts and the frontends' secret are random.
// `disturb` begins a fault that ends by itself.
Result<> check_protected_keyspaces(Suspend s, OperatorMachine& machine,
                                   const std::function<void(RandomStream&)>& disturb);

}  // namespace kahuna::sim
