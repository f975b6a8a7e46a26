// The users and roles that a keyspace has for itself, as etcd's service Auth manages them. The
// directory of keyspaces stores them. They give no right outside their keyspace.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "kahuna/access/users.h"
#include "kahuna/keyspace/messages.h"
#include "runtime/time.h"

namespace kahuna::accounts {

inline constexpr std::string_view kRootAccount = "root";  // the user, and the role with all rights
// The frontends of all nodes follow the directory within about this time.
inline constexpr Duration kAccountsSpread = Duration::millis(100);
inline constexpr size_t kAccountsBytesMax = size_t{512} << 10;  // of the encoded record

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
    std::string password_hash;  // hashes.h; empty: it has no password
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

// A user and a role as etcd stores them: authpb.User and authpb.Role.
std::string encode_user(std::string_view name, const Accounts::User& user);
std::string encode_role(std::string_view name, const std::vector<Permission>& permissions);
// False: the message is malformed.
bool add_user(Accounts& accounts, std::string_view message);
bool add_role(Accounts& accounts, std::string_view message);

}  // namespace kahuna::accounts
