#include "kahuna/accounts/accounts.h"

#include <algorithm>

#include "net/codec/grpc/message.h"
#include "schemas/protobuf_generated.h"

namespace kahuna::accounts {
namespace {

namespace grpc = gateway::grpc;
using grpc::Fields;
using grpc::Writer;

// The fields of the stored record, and of each user and role in it. The latter are etcd's.
struct Stored {
  static constexpr grpc::Number kIsEnabled = 1, kRevision = 2, kUsers = 3, kRoles = 4;
  static constexpr grpc::Number kName = 1, kUserHash = 2, kUserRoles = 3, kRolePermissions = 2;
  static constexpr grpc::Number kUserOptions = 4;
};

// The first key behind the range; none: there is no end.
std::optional<std::string> end_of(const keyspace::Keys& keys) {
  if (keys.is_open()) return std::nullopt;
  return keys.end.empty() ? keys.key + '\0' : keys.end;
}

}  // namespace

std::string encode(const Permission& permission) {
  return Writer()
      .number(etcdpb::Permission::kPermType, static_cast<int64_t>(permission.type))
      .text(etcdpb::Permission::kKey, permission.keys.key)
      .text(etcdpb::Permission::kRangeEnd, permission.keys.end)
      .take();
}

Permission decode_permission(std::string_view message) {
  using In = etcdpb::Permission;
  const Fields fields(message);
  const auto type =
      static_cast<uint8_t>(std::min<uint64_t>(fields.number(In::kPermType), UINT8_MAX));
  return {Permission::Type{type}, {fields.text(In::kKey), fields.text(In::kRangeEnd)}};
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

std::string encode_user(std::string_view name, const Accounts::User& user) {
  Writer out;
  out.text(Stored::kName, name).text(Stored::kUserHash, user.password_hash);
  for (const std::string& role : user.roles) out.text(Stored::kUserRoles, role);
  const std::string options =
      Writer().number(etcdpb::UserOptions::kNoPassword, user.password_hash.empty() ? 1 : 0).take();
  return out.message(Stored::kUserOptions, options).take();
}

std::string encode_role(std::string_view name, const std::vector<Permission>& permissions) {
  Writer out;
  out.text(Stored::kName, name);
  for (const Permission& each : permissions) out.message(Stored::kRolePermissions, encode(each));
  return out.take();
}

bool add_user(Accounts& accounts, std::string_view message) {
  const Fields its(message);
  Accounts::User& user = accounts.users[its.text(Stored::kName)];
  if (!Fields(its.bytes(Stored::kUserOptions)).flag(etcdpb::UserOptions::kNoPassword))
    user.password_hash = its.text(Stored::kUserHash);
  for (const std::string_view role : its.all(Stored::kUserRoles)) user.roles.emplace(role);
  return !its.bytes(Stored::kName).empty();
}

bool add_role(Accounts& accounts, std::string_view message) {
  const Fields its(message);
  std::vector<Permission>& role = accounts.roles[its.text(Stored::kName)];
  for (const std::string_view permission : its.all(Stored::kRolePermissions))
    role.push_back(decode_permission(permission));
  std::ranges::stable_sort(role, {}, [](const Permission& each) { return each.keys.key; });
  return its.is_valid() && std::ranges::all_of(role, [](const Permission& each) {
           return each.type <= Permission::Type::kReadWrite;
         });
}

std::string encode(const Accounts& accounts) {
  Writer out;
  out.number(Stored::kIsEnabled, accounts.is_enabled ? 1 : 0)
      .number(Stored::kRevision, accounts.revision);
  for (const auto& [name, user] : accounts.users)
    out.message(Stored::kUsers, encode_user(name, user));
  for (const auto& [name, permissions] : accounts.roles)
    out.message(Stored::kRoles, encode_role(name, permissions));
  return out.take();
}

Accounts decode_accounts(std::string_view bytes) {
  const Fields fields(bytes);
  // A damaged record must not open the keyspace.
  Accounts accounts{.is_enabled = fields.flag(Stored::kIsEnabled) || !fields.is_valid(),
                    .revision = std::max<int64_t>(fields.number(Stored::kRevision), 1)};
  for (const std::string_view each : fields.all(Stored::kUsers)) add_user(accounts, each);
  for (const std::string_view each : fields.all(Stored::kRoles)) add_role(accounts, each);
  return accounts;
}

}  // namespace kahuna::accounts
