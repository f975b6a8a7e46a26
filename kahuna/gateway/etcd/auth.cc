#include "kahuna/gateway/etcd/auth.h"

#include <algorithm>

#include "kahuna/access/secrets.h"
#include "kahuna/gateway/etcd/methods.h"
#include "kahuna/node/auth/gate.h"
#include "schemas/protobuf_generated.h"

namespace kahuna::gateway::etcd {
namespace {

using accounts::decode_accounts;
using accounts::decode_permission;
using accounts::kAccountsBytesMax;
using accounts::kAccountsSpread;
using accounts::kRootAccount;
using accounts::Permission;

constexpr size_t kAccountTextBytesMax = 512;

std::unexpected<Failure> auth_error(const std::string& text,
                                    Code code = Code::kFailedPrecondition) {
  return std::unexpected(Failure{code, "etcdserver: " + text});
}
std::unexpected<Failure> invalid_management() {
  return auth_error("invalid auth management", Code::kInvalidArgument);
}

// One call on the accounts. Its methods return the fields of the reply. Every request has the
// name of its user or role under the same number.
class Management {
 public:
  Management(Accounts& accounts, std::string_view request, std::string hash)
      : accounts_(accounts),
        request_(request),
        name_(request_.text(etcdpb::Name::kName)),
        hash_(std::move(hash)) {}

  Outcome<std::string> run(std::string_view method) {
    if (method == "auth-enable" || method == "auth-disable") return enable(method == "auth-enable");
    if (method == "user-list") return names_of(accounts_.users, etcdpb::Users::kUsers);
    if (method == "role-list") return names_of(accounts_.roles, etcdpb::Roles::kRoles);
    if (method == "user-add") return add_user();
    if (method == "role-add") return add_role();
    if (method.starts_with("user-")) {
      const auto user = accounts_.users.find(name_);
      if (user == accounts_.users.end()) return auth_error("user name not found");
      return on_user(method, user->second);
    }
    const auto role = accounts_.roles.find(name_);
    if (role == accounts_.roles.end()) return auth_error("role name not found");
    return on_role(method, role->second);
  }

 private:
  static std::string names_of(const auto& map, grpc::Number field) {
    Writer out;
    for (const auto& each : map) out.text(field, each.first);
    return out.take();
  }
  bool concerns_root() const { return accounts_.is_enabled && name_ == kRootAccount; }

  Outcome<std::string> enable(bool is_enabled) {
    const std::string root(kRootAccount);
    if (is_enabled && !accounts_.users.contains(root))
      return auth_error("root user does not exist");
    if (is_enabled && !accounts_.is_root(root))
      return auth_error("root user does not have root role");
    accounts_.is_enabled = is_enabled;
    return "";
  }

  Outcome<std::string> add_user() {
    if (name_.empty()) return auth_error("user name is empty", Code::kInvalidArgument);
    if (!accounts_.users.emplace(name_, hash_).second)
      return auth_error("user name already exists");
    return "";
  }

  Outcome<std::string> add_role() {
    if (name_.empty()) return auth_error("role name is empty", Code::kInvalidArgument);
    if (!accounts_.roles.try_emplace(name_).second) return auth_error("role name already exists");
    return "";
  }

  Outcome<std::string> on_user(std::string_view method, Accounts::User& user) {
    const std::string role = request_.text(etcdpb::UserAndRole::kRole);
    Writer out;
    if (method == "user-get") {
      for (const std::string& each : user.roles) out.text(etcdpb::Roles::kRoles, each);
    } else if (method == "user-delete") {
      if (concerns_root()) return invalid_management();
      accounts_.users.erase(name_);
    } else if (method == "user-password") {
      user.password_hash = hash_;
    } else if (method == "user-grant") {
      if (role != kRootAccount && !accounts_.roles.contains(role))
        return auth_error("role name not found");
      user.roles.insert(role);
    } else {
      if (concerns_root() && role == kRootAccount) return invalid_management();
      if (user.roles.erase(role) == 0) return auth_error("role is not granted to the user");
    }
    return out.take();
  }

  Outcome<std::string> on_role(std::string_view method, std::vector<Permission>& role) {
    if (method == "role-grant") return grant(role);
    Writer out;
    if (method == "role-get" && name_ == kRootAccount) {
      out.message(etcdpb::Permissions::kPerm,
                  encode(Permission{Permission::Type::kReadWrite, {"", std::string(1, '\0')}}));
    } else if (method == "role-get") {
      for (const Permission& each : role) out.message(etcdpb::Permissions::kPerm, encode(each));
    } else if (method == "role-delete") {
      if (concerns_root()) return invalid_management();
      for (auto& [name, user] : accounts_.users) user.roles.erase(name_);
      accounts_.roles.erase(name_);
    } else if (revoke(role, {request_.text(etcdpb::OldPermission::kKey),
                             request_.text(etcdpb::OldPermission::kRangeEnd)}) == 0) {
      return auth_error("permission is not granted to the role");
    }
    return out.take();
  }

  static size_t revoke(std::vector<Permission>& role, const keyspace::Keys& keys) {
    return std::erase_if(role, [&](const Permission& each) {
      return each.keys.key == keys.key && each.keys.end == keys.end;
    });
  }

  Outcome<std::string> grant(std::vector<Permission>& role) {
    if (!request_.has_message(etcdpb::NewPermission::kPerm))
      return auth_error("permission not given", Code::kInvalidArgument);
    const Permission permission = decode_permission(request_.bytes(etcdpb::NewPermission::kPerm));
    const keyspace::Keys& keys = permission.keys;
    if (permission.type > Permission::Type::kReadWrite || (keys.key.empty() && keys.end.empty()) ||
        (!keys.end.empty() && !keys.is_open() && keys.end <= keys.key))
      return invalid_management();
    revoke(role, keys);
    role.insert(std::ranges::upper_bound(role, keys.key, {},
                                         [](const Permission& each) { return each.keys.key; }),
                permission);
    return "";
  }

  Accounts& accounts_;
  const Fields request_;
  const std::string name_, hash_;
};

// A user may read its own account and roles.
bool reads_own_account(const Call& call) {
  const Accounts* accounts = call.accounts();
  if (!accounts || call.account.empty() || !accounts->users.contains(call.account)) return false;
  const std::string name = Fields(call.request).text(etcdpb::Name::kName);
  return call.method.name == "user-get" ? name == call.account
                                        : call.method.name == "role-get" &&
                                              accounts->users.at(call.account).roles.contains(name);
}

// Reads the accounts from the leader, and writes them back unless another call has changed them meanwhile.
void edit_accounts(const CallPtr& call, const std::string& hash) {
  const keyspace::Keys entry{std::string(keyspace::kAccountsEntry) + call->space->name};
  auto on_read = [call, hash, entry](const Result<Reply>& read) {
    if (!is_served(read)) return call->fail(failure_of(read));
    const keyspace::Pair stored = read->step.pairs.empty() ? keyspace::Pair() : read->step.pairs[0];
    Accounts accounts = decode_accounts(stored.value);
    // This node's copy, by which the call was authorized, is outdated.
    if (accounts.is_enabled && !call->caller && !accounts.is_root(call->account) &&
        !reads_own_account(*call))
      return call->fail(kPermissionDenied);
    const std::string before = encode(accounts);
    const Outcome<std::string> fields =
        Management(accounts, call->request, hash).run(call->method.name);
    if (!fields) return call->fail(fields.error());
    if (encode(accounts) == before) return call->reply_without_term(*fields);
    ++accounts.revision;
    std::string value = encode(accounts);
    if (value.size() > kAccountsBytesMax && value.size() > before.size())
      return call->fail({Code::kInvalidArgument,
                         "kahuna: the users and roles of a keyspace have at most 512 KiB"});
    Step write{.what = Step::What::kTxn,
               .compares = {{.keys = entry,
                             .field = keyspace::Field::kModified,
                             .number = stored.modified}},
               .then = {{Step::What::kPut, entry, std::move(value)}}};
    call->context.keyspaces.send(keyspace::kDirectoryName, {.step = std::move(write)},
                                 [call, hash](const Result<Reply>& written) {
                                   if (!is_served(written)) return call->fail(failure_of(written));
                                   if (!written->step.succeeded && call->is_open())
                                     return edit_accounts(call, hash);
                                   call->context.later(kAccountsSpread,
                                                       [call] { call->reply_without_term({}); });
                                 });
  };
  call->context.keyspaces.send(keyspace::kDirectoryName, {.step = {.keys = entry}},
                               std::move(on_read));
}

}  // namespace

void manage_accounts(Call& call) {
  using In = etcdpb::NewUser;
  if (!reads_own_account(call) && !call.passes(call.authorize_management())) return;
  const Fields fields(call.request);
  const bool adds = call.method.name == "user-add";
  const bool has_password =
      (adds && !Fields(fields.bytes(In::kOptions)).flag(etcdpb::UserOptions::kNoPassword)) ||
      call.method.name == "user-password";
  if (fields.bytes(In::kName).size() > kAccountTextBytesMax ||
      (has_password && fields.bytes(In::kPassword).size() > kAccountTextBytesMax))
    return call.fail(
        {Code::kInvalidArgument, "kahuna: a name or a password has at most 512 bytes"});
  if (!has_password) return edit_accounts(call.shared_from_this(), "");
  const auto hashed = adds ? In::kHashedPassword : etcdpb::NewPassword::kHashedPassword;
  if (!fields.bytes(hashed).empty() && fields.bytes(In::kPassword).empty())
    return call.fail({Code::kUnimplemented, "kahuna: send the password, and not its hash"});
  call.context.service.gate().passwords.hash(
      call.from, fields.text(In::kPassword), call.context.service.view().level() >= kBcryptLevel,
      [weak = call.weak_from_this()](const Result<std::string>& hash) {
        if (const CallPtr self = weak.lock())
          hash ? edit_accounts(self, *hash) : self->fail(failure_of(hash.error()));
      });
}

}  // namespace kahuna::gateway::etcd
