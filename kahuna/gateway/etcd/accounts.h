// The users and roles that a keyspace has for itself, as etcd's service Auth manages them. The
// directory of keyspaces stores them. They give no right outside their keyspace.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "kahuna/access/users.h"
#include "kahuna/gateway/etcd/codec/protobuf.h"

namespace kahuna::gateway::etcd {

inline constexpr std::string_view kRootAccount = "root";  // the user, and the role with all rights

struct Permission {
  enum class Type : uint8_t { kRead, kWrite, kReadWrite };  // etcd's numbers
  Type type = Type::kRead;
  keyspace::Keys keys;
};
// As etcd's authpb.Permission.
std::string encode(const Permission& permission);
Permission decode_permission(std::string_view message);

struct Accounts {
  struct User {
    std::string password_hash;  // empty: it has no password
    std::set<std::string> roles;
  };

  bool is_root(const std::string& user) const;
  // Whether the user's permissions together cover the keys. Unlike Kahuna's, `write` does not include `read`.
  bool permits(const std::string& user, access::Right right, const keyspace::Keys& keys) const;

  bool is_enabled = false;
  int64_t revision = 1;  // counts the changes
  std::map<std::string, User> users;
  std::map<std::string, std::vector<Permission>> roles;  // each ascending by key
};
std::string encode(const Accounts& accounts);
Accounts decode_accounts(std::string_view bytes);

}  // namespace kahuna::gateway::etcd
