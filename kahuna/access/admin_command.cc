#include "kahuna/access/admin_command.h"

#include <algorithm>

#include "kahuna/access/secrets.h"
#include "runtime/host.h"
#include "schemas/body.h"
#include "schemas/users_generated.h"

namespace kahuna::access {
namespace {

using What = AdminCommand::What;

constexpr int64_t kTokenMsMax = int64_t{100} * 365 * 86'400'000;

Result<> require(bool holds, std::string otherwise) {
  if (holds) return {};
  return fail(ErrorCode::kInvalid, std::move(otherwise));
}

Result<> require_name(const std::string& name) {
  return require(valid_name(name),
                 shown(name) + " is not a valid name: use 1..64 of letters, digits, '-', '_', '.'");
}

Result<> require_role(const Users& all, const std::string& name) {
  return require(all.roles.contains(name),
                 "there is no role " + shown(name) + "; 'kahuna role add' makes one");
}

Result<> change_user(Users& all, const AdminCommand& command) {
  const std::string subject = "user " + shown(command.name);
  RETURN_IF_ERROR(require(
      command.name != kRoot,
      subject + " is built in: it has all rights, and the password of --root-password-file"));
  RETURN_IF_ERROR(
      require(command.name != kAnonymous, "'anonymous' names a role; see 'kahuna role'"));
  if (command.what == What::kAddUser)
    RETURN_IF_ERROR(
        require(all.users.try_emplace(command.name).second, subject + " exists already"));
  RETURN_IF_ERROR(require(all.users.contains(command.name),
                          "there is no " + subject + "; 'kahuna user add' makes one"));
  User& user = all.users[command.name];
  switch (command.what) {
    case What::kDeleteUser: all.users.erase(command.name); return {};
    case What::kGrantRole: user.roles.insert(command.item); return require_role(all, command.item);
    case What::kRevokeRole:
      return require(user.roles.erase(command.item) > 0,
                     subject + " has no role " + shown(command.item));
    case What::kDeleteToken:
      user.token_expiries.erase(command.item);
      return require(user.tokens.erase(command.item) > 0,
                     subject + " has no token " + shown(command.item));
    case What::kAddExpiringToken:
      RETURN_IF_ERROR(require(command.ttl_ms > 0 && command.ttl_ms <= kTokenMsMax,
                              "a token lives for 1 ms to 100 years, or for ever"));
      user.token_expiries[command.item] = command.now_ms + command.ttl_ms;
      [[fallthrough]];
    case What::kAddToken:
      RETURN_IF_ERROR(require_name(command.item));
      RETURN_IF_ERROR(
          require(command.secret.size() == kDigestBytes, "send the digest of the token"));
      return require(
          user.tokens.emplace(command.item, command.secret).second,
          subject + " has a token " + shown(command.item) + " already; choose another label");
    case What::kAddPassword:
      RETURN_IF_ERROR(require(is_password_hash(command.secret), "send the hash of the password"));
      RETURN_IF_ERROR(require(
          user.password_hash.size() <= kPasswordHashBytes,
          subject + " has two passwords already; run 'kahuna user drop-old-password' first"));
      user.password_hash.insert(0, command.secret);
      return {};
    case What::kDropOldPassword:
      RETURN_IF_ERROR(require(user.password_hash.size() > kPasswordHashBytes,
                              subject + " has no old password"));
      user.password_hash.resize(kPasswordHashBytes);
      return {};
    default:
      user.password_hash = command.secret;
      return require(command.secret.empty() || is_password_hash(command.secret),
                     "send the hash of the password");
  }
}

Result<> change_role(Users& all, const AdminCommand& command) {
  const std::string subject = "role " + shown(command.name);
  if (command.what == What::kAddRole)
    return require(all.roles.try_emplace(command.name).second, subject + " exists already");
  RETURN_IF_ERROR(require_role(all, command.name));
  if (command.what == What::kDeleteRole) {
    all.roles.erase(command.name);
    for (auto& [name, user] : all.users) user.roles.erase(command.name);
    return {};
  }
  Grants& grants = all.roles[command.name];
  if (command.what == What::kRevokeRight)
    return require(
        grants.erase(command.item) > 0,
        subject + " has no grant on exactly " + shown(command.item) + "; see 'kahuna role list'");
  grants[command.item] = command.right;
  RETURN_IF_ERROR(require(command.right != Right::kNone, "grant read, write or admin"));
  return require(command.item.size() <= kPrefixBytesMax,
                 "a prefix has at most " + std::to_string(kPrefixBytesMax) + " bytes");
}

}  // namespace

Result<> check_user_name(std::string_view name) {
  const auto is_forbidden = [](unsigned char c) { return c < ' ' || c == 0x7f || c == '/'; };
  return require(!name.empty() && name.size() <= kUserNameBytesMax && !name.starts_with(' ') &&
                     !name.ends_with(' ') && std::ranges::none_of(name, is_forbidden),
                 shown(name) + " is not a valid name: use 1.." + std::to_string(kUserNameBytesMax) +
                     " bytes, without '/', control characters, or spaces at the ends");
}

std::string encode(const AdminCommand& command) {
  return make_body([&](auto& builder) {
    const auto name = builder.CreateString(command.name), item = builder.CreateString(command.item),
               secret = builder.CreateString(command.secret);
    return users::CreateAdminCommand(builder, static_cast<uint8_t>(command.what), name, item,
                                     secret, static_cast<uint8_t>(command.right),
                                     command.revision.value(), command.is_draft, command.ttl_ms,
                                     command.now_ms);
  });
}

Result<AdminCommand> decode_admin_command(std::string_view bytes) {
  const auto body = Body<users::AdminCommand>::read(bytes);
  if (!body || What((*body)->what()) > What::kAddExpiringToken ||
      Right((*body)->right()) > Right::kAdmin)
    return fail(ErrorCode::kInvalid, "the request's body is malformed");
  const users::AdminCommand& sent = **body;
  return AdminCommand{.what = What(sent.what()),
                      .name = flatbuffers::GetString(sent.name()),
                      .item = flatbuffers::GetString(sent.item()),
                      .secret = flatbuffers::GetString(sent.secret()),
                      .right = Right(sent.right()),
                      .revision = Revision(sent.revision()),
                      .is_draft = sent.is_draft(),
                      .ttl_ms = sent.ttl_ms(),
                      .now_ms = sent.now_ms()};
}

std::string describe(const AdminCommand& command) {
  const std::string name = shown(command.name), item = " " + shown(command.item);
  switch (command.what) {
    case What::kAddUser: return "user add " + name;
    case What::kDeleteUser: return "user delete " + name;
    case What::kSetPassword: return "user password " + name;
    case What::kGrantRole: return "user grant " + name + item;
    case What::kRevokeRole: return "user revoke " + name + item;
    case What::kAddExpiringToken:
    case What::kAddToken: return "user add-token " + name + item;
    case What::kDeleteToken: return "user delete-token " + name + item;
    case What::kAddRole: return "role add " + name;
    case What::kDeleteRole: return "role delete " + name;
    case What::kGrantRight: return "role grant " + name + " " + name_of(command.right) + item;
    case What::kRevokeRight: return "role revoke " + name + item;
    case What::kEnforce: return "enforce users";
    case What::kAddPassword: return "user password --keep-old " + name;
    case What::kDropOldPassword: return "user drop-old-password " + name;
    case What::kList:
    case What::kCompare: break;
  }
  return "user list";
}

Result<Users> apply_command(Users users, const AdminCommand& command) {
  RETURN_IF_ERROR(require(command.what != What::kList && command.what != What::kCompare,
                          "the request changes nothing"));
  // A node that lags may take enforced users for absent, and has then checked no right.
  RETURN_IF_ERROR(require(!command.is_draft || !users.are_enforced(),
                          "users have just been turned on; sign in, and try again"));
  users.is_draft = command.is_draft;
  if (command.what == What::kEnforce) return users;
  RETURN_IF_ERROR(check_user_name(command.name));
  const bool is_of_role = command.what >= What::kAddRole && command.what <= What::kRevokeRight;
  RETURN_IF_ERROR(is_of_role ? change_role(users, command) : change_user(users, command));
  RETURN_IF_ERROR(require(encode(users).size() <= kRecordBytesMax,
                          "users, roles and tokens take 512 KiB at most; delete some first"));
  return users;
}

}  // namespace kahuna::access
