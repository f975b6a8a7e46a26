#include "kahuna/access/admin_command.h"

#include <algorithm>

#include "kahuna/access/secrets.h"
#include "runtime/host.h"
#include "schemas/body.h"
#include "schemas/users_generated.h"

namespace kahuna::access {
namespace {

using What = AdminCommand::What;

Result<> require(bool holds, std::string otherwise) {
  if (holds) return {};
  return fail(ErrorCode::kInvalid, std::move(otherwise));
}

Result<> require_name(const std::string& name) {
  return require(valid_name(name),
                 shown(name) + " is no name: use 1..64 of letters, digits, '-', '_', '.'");
}

Result<> require_role(const Users& all, const std::string& name) {
  return require(all.roles.contains(name),
                 "there is no role " + shown(name) + "; 'kahuna role add' makes one");
}

Result<> change_user(Users& all, const AdminCommand& wish) {
  const std::string who = "user " + shown(wish.name);
  RETURN_IF_ERROR(
      require(wish.name != kRoot,
              who + " is built in: it has all rights, and the password of --root-password-file"));
  RETURN_IF_ERROR(require(wish.name != kAnonymous, "'anonymous' names a role; see 'kahuna role'"));
  if (wish.what == What::kAddUser)
    RETURN_IF_ERROR(require(all.users.try_emplace(wish.name).second, who + " exists already"));
  RETURN_IF_ERROR(require(all.users.contains(wish.name),
                          "there is no " + who + "; 'kahuna user add' makes one"));
  User& user = all.users[wish.name];
  switch (wish.what) {
    case What::kDeleteUser: all.users.erase(wish.name); return {};
    case What::kGrantRole: user.roles.insert(wish.item); return require_role(all, wish.item);
    case What::kRevokeRole:
      return require(user.roles.erase(wish.item) > 0, who + " has no role " + shown(wish.item));
    case What::kDeleteToken:
      return require(user.tokens.erase(wish.item) > 0, who + " has no token " + shown(wish.item));
    case What::kAddToken:
      RETURN_IF_ERROR(require_name(wish.item));
      RETURN_IF_ERROR(require(wish.secret.size() == kDigestBytes, "send the digest of the token"));
      return require(user.tokens.emplace(wish.item, wish.secret).second,
                     who + " has a token " + shown(wish.item) + " already; choose another label");
    default:
      user.password_hash = wish.secret;
      return require(wish.secret.empty() || is_password_hash(wish.secret),
                     "send the hash of the password");
  }
}

Result<> change_role(Users& all, const AdminCommand& wish) {
  const std::string who = "role " + shown(wish.name);
  if (wish.what == What::kAddRole)
    return require(all.roles.try_emplace(wish.name).second, who + " exists already");
  RETURN_IF_ERROR(require_role(all, wish.name));
  if (wish.what == What::kDeleteRole) {
    all.roles.erase(wish.name);
    for (auto& [name, user] : all.users) user.roles.erase(wish.name);
    return {};
  }
  Grants& grants = all.roles[wish.name];
  if (wish.what == What::kRevokeRight)
    return require(grants.erase(wish.item) > 0, who + " has no grant on exactly " +
                                                    shown(wish.item) + "; see 'kahuna role list'");
  grants[wish.item] = wish.right;
  RETURN_IF_ERROR(require(wish.right != Right::kNone, "grant read, write or admin"));
  return require(wish.item.size() <= kPrefixBytesMax,
                 "a prefix has at most " + std::to_string(kPrefixBytesMax) + " bytes");
}

}  // namespace

Result<> check_user_name(std::string_view name) {
  const auto is_forbidden = [](unsigned char c) { return c < ' ' || c == 0x7f || c == '/'; };
  return require(!name.empty() && name.size() <= kUserNameBytesMax && !name.starts_with(' ') &&
                     !name.ends_with(' ') && std::ranges::none_of(name, is_forbidden),
                 shown(name) + " is no name: use 1.." + std::to_string(kUserNameBytesMax) +
                     " bytes, without '/', control characters, or spaces at the ends");
}

std::string encode(const AdminCommand& wish) {
  return make_body([&](auto& builder) {
    const auto name = builder.CreateString(wish.name), item = builder.CreateString(wish.item),
               secret = builder.CreateString(wish.secret);
    return users::CreateWish(builder, static_cast<uint8_t>(wish.what), name, item, secret,
                             static_cast<uint8_t>(wish.right), wish.revision.value());
  });
}

Result<AdminCommand> decode_admin_command(std::string_view bytes) {
  const auto body = Body<users::Wish>::read(bytes);
  if (!body || What((*body)->what()) > What::kCompare || Right((*body)->right()) > Right::kAdmin)
    return fail(ErrorCode::kInvalid, "the request's body is not understood");
  const users::Wish& sent = **body;
  return AdminCommand{.what = What(sent.what()),
              .name = flatbuffers::GetString(sent.name()),
              .item = flatbuffers::GetString(sent.item()),
              .secret = flatbuffers::GetString(sent.secret()),
              .right = Right(sent.right()),
              .revision = Revision(sent.revision())};
}

std::string describe(const AdminCommand& wish) {
  const std::string name = shown(wish.name), item = " " + shown(wish.item);
  switch (wish.what) {
    case What::kAddUser: return "user add " + name;
    case What::kDeleteUser: return "user delete " + name;
    case What::kSetPassword: return "user password " + name;
    case What::kGrantRole: return "user grant " + name + item;
    case What::kRevokeRole: return "user revoke " + name + item;
    case What::kAddToken: return "user add-token " + name + item;
    case What::kDeleteToken: return "user delete-token " + name + item;
    case What::kAddRole: return "role add " + name;
    case What::kDeleteRole: return "role delete " + name;
    case What::kGrantRight: return "role grant " + name + " " + name_of(wish.right) + item;
    case What::kRevokeRight: return "role revoke " + name + item;
    case What::kList:
    case What::kCompare: break;
  }
  return "user list";
}

Result<Users> apply_command(Users users, const AdminCommand& wish) {
  RETURN_IF_ERROR(
      require(wish.what != What::kList && wish.what != What::kCompare, "the request is no change"));
  RETURN_IF_ERROR(check_user_name(wish.name));
  RETURN_IF_ERROR(wish.what < What::kAddRole ? change_user(users, wish) : change_role(users, wish));
  RETURN_IF_ERROR(require(encode(users).size() <= kRecordBytesMax,
                          "users, roles and tokens take 512 KiB at most; delete some first"));
  return users;
}

}  // namespace kahuna::access
