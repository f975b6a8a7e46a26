#include "kahuna/gateway/etcd/accounts.h"

#include <algorithm>

namespace kahuna::gateway::etcd {
namespace {

// The first key behind the range; none: there is no end.
std::optional<std::string> end_of(const keyspace::Keys& keys) {
  if (keys.is_open()) return std::nullopt;
  return keys.end.empty() ? keys.key + '\0' : keys.end;
}

}  // namespace

std::string encode(const Permission& permission) {
  return Writer()
      .number(1, static_cast<int64_t>(permission.type))
      .text(2, permission.keys.key)
      .text(3, permission.keys.end)
      .take();
}

Permission decode_permission(std::string_view message) {
  const Fields fields(message);
  const auto type = static_cast<uint8_t>(std::min<uint64_t>(fields.number(1), UINT8_MAX));
  return {Permission::Type{type}, {fields.text(2), fields.text(3)}};
}

bool Accounts::is_root(const std::string& user) const {
  const auto found = users.find(user);
  return found != users.end() && found->second.roles.contains(std::string(kRootAccount));
}

bool Accounts::permits(const std::string& user, access::Right right,
                       const keyspace::Keys& keys) const {
  const auto found = users.find(user);
  if (found == users.end()) return false;
  if (is_root(user)) return true;
  const auto other =
      right == access::Right::kRead ? Permission::Type::kWrite : Permission::Type::kRead;
  std::vector<const keyspace::Keys*> granted;
  for (const std::string& name : found->second.roles)
    if (const auto role = roles.find(name); role != roles.end())
      for (const Permission& each : role->second)
        if (each.type != other) granted.push_back(&each.keys);
  std::ranges::sort(granted, {}, &keyspace::Keys::key);
  const std::optional<std::string> end = end_of(keys);
  std::string uncovered = std::max(keys.key, std::string(1, '\0'));
  for (const keyspace::Keys* each : granted) {
    if (!each->contains(uncovered)) continue;
    const std::optional<std::string> its_end = end_of(*each);
    if (!its_end || (end && *its_end >= *end)) return true;
    uncovered = *its_end;
  }
  return false;
}

// 1: is enabled; 2: revision; 3: users, with name, hash and roles; 4: roles, with name and permissions.
std::string encode(const Accounts& accounts) {
  Writer out;
  out.number(1, accounts.is_enabled ? 1 : 0).number(2, accounts.revision);
  for (const auto& [name, user] : accounts.users) {
    Writer its;
    its.text(1, name).text(2, user.password_hash);
    for (const std::string& role : user.roles) its.text(3, role);
    out.message(3, its.take());
  }
  for (const auto& [name, permissions] : accounts.roles) {
    Writer its;
    its.text(1, name);
    for (const Permission& each : permissions) its.message(2, encode(each));
    out.message(4, its.take());
  }
  return out.take();
}

Accounts decode_accounts(std::string_view bytes) {
  const Fields fields(bytes);
  // A damaged record must not open the keyspace.
  Accounts accounts{.is_enabled = fields.flag(1) || !fields.is_valid(),
                    .revision = std::max<int64_t>(fields.number(2), 1)};
  for (const std::string_view each : fields.all(3)) {
    const Fields its(each);
    Accounts::User& user = accounts.users[its.text(1)];
    user.password_hash = its.text(2);
    for (const std::string_view role : its.all(3)) user.roles.emplace(role);
  }
  for (const std::string_view each : fields.all(4)) {
    const Fields its(each);
    std::vector<Permission>& role = accounts.roles[its.text(1)];
    for (const std::string_view permission : its.all(2))
      role.push_back(decode_permission(permission));
  }
  return accounts;
}

}  // namespace kahuna::gateway::etcd
