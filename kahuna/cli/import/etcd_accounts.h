// Gives a keyspace the users and roles of etcd's snapshot.
//
//   EAC1 the accounts protect the keyspace before its first key arrives, also if the import fails;
//   EAC2 the import needs no password of them. It loads the keys as an account of its own, which
//        it removes at the end.
#pragma once

#include "kahuna/accounts/accounts.h"
#include "kahuna/cli/data/keyspaces.h"

namespace kahuna::cli {

class AccountsImport {
 public:
  // `world` outlives it.
  AccountsImport(World& world, ConnectOptions connect, std::string keyspace,
                 accounts::Accounts accounts);

  // Whether the cluster can take the accounts. Changes nothing.
  Result<> check();
  // Returns the options with which the keys can be loaded.
  Result<ConnectOptions> begin();
  Result<> finish();

 private:
  bool is_empty() const { return accounts_.users.empty() && accounts_.roles.empty(); }
  Result<> store(const accounts::Accounts& accounts);

  World& world_;
  ConnectOptions connect_;
  const std::string keyspace_, entry_;
  const accounts::Accounts accounts_;
};

}  // namespace kahuna::cli
