// Users and roles (docs/guides/security.md). Both calls need the right admin on all keys.
#pragma once

#include "kahuna/access/admin_command.h"
#include "kahuna/client/client.h"

namespace kahuna::client {

// Without their secrets.
void list_users(Client& client, Callback<void(Result<access::Users>)> done);

// All connected nodes enforce the change when `done` runs. access/secrets.h makes the secret.
void change_users(Client& client, const access::AdminCommand& command,
                  Callback<void(Result<>)> done);

}  // namespace kahuna::client
