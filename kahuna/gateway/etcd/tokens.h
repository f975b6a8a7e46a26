// Finds the user of a call. A token holds a user's name and password, sealed with the cluster's
// secret. So every node accepts it, a new password revokes it, and the secret in a backup cannot
// make one.
#pragma once

#include "kahuna/gateway/etcd/call.h"

namespace kahuna::gateway::etcd {

void read_credentials(Call& call, const http::Head& head);
// Requires the directory's secret.
std::shared_ptr<node::Caller> caller_of(const Call& call);

// For a keyspace with accounts. False: the call names none, and `done` does not run.
bool find_account(Call& call, Callback<void()> done);

void authenticate(Call& call);
void show_auth_status(Call& call);
// The name and the password in the call's token. None: it has no token of an account.
std::optional<access::Credentials> account_credentials(const Call& call);

}  // namespace kahuna::gateway::etcd
