// This node's copy of the directory of keyspaces (kahuna/keyspace/directory.h).
#pragma once

#include <functional>
#include <map>
#include <string>

#include "kahuna/accounts/accounts.h"
#include "kahuna/gateway/etcd/codec/protobuf.h"
#include "kahuna/keyspace/directory.h"

namespace kahuna::gateway::etcd {

using accounts::Accounts;

class ServerContext;

class Directory {
 public:
  explicit Directory(ServerContext& context) : context_(context) {}
  // `on_refresh` runs after each change, and every few seconds without one.
  void follow(std::function<void()> on_refresh);

  const std::map<uint16_t, std::string>& ports() const { return ports_; }
  // Empty: the user owns none.
  std::string_view keyspace_of(const std::string& user) const;
  // Null: that keyspace has none.
  const Accounts* accounts_of(std::string_view name) const;
  // Until then it does not know which keyspaces have accounts.
  bool is_read() const { return status_.id != 0; }
  // Empty until a node has read the directory of a cluster with users or accounts, enforced or not.
  const std::string& secret() const { return secret_; }

 private:
  void submit(Request operation, void (Directory::*then)(const Reply&));
  void read(const Reply& = {});
  void adopt(const Reply& reply);
  void await_change(const Reply& reply);

  ServerContext& context_;
  std::function<void()> on_refresh_;
  keyspace::Status status_;  // of the copy
  std::map<uint16_t, std::string> ports_;
  std::map<std::string, std::string> owners_;
  std::map<std::string, Accounts, std::less<>> accounts_;
  std::string secret_;
};

}  // namespace kahuna::gateway::etcd
