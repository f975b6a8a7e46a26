#include "kahuna/gateway/etcd/tokens.h"

#include "kahuna/access/secrets.h"
#include "kahuna/node/auth/gate.h"
#include "kahuna/text/reader.h"
#include "schemas/protobuf_generated.h"

namespace kahuna::gateway::etcd {
namespace {

using etcdpb::Password;

constexpr size_t kCallersMax = 4096, kTokenBytesMax = 2048;

std::shared_ptr<node::Caller> make_caller(const Call& call, access::Credentials credentials) {
  return std::make_shared<node::Caller>(call.context.service.gate(), "etcd", call.from,
                                        call.certified, std::move(credentials));
}

// A text that is not sealed may be a token of `kahuna user add-token`.
access::Credentials credentials_of(const Call& call) {
  const auto both =
      access::unseal(call.context.directory.secret(), text::from_base64(call.token).value_or(""));
  if (!both) return {.secret = call.token};
  const size_t begin = both->starts_with('\n') ? 1 : 0;
  const size_t end = both->find(begin == 1 ? '\n' : ':', begin);
  return {both->substr(begin, end - begin), both->substr(end + 1)};
}

// USER:PASSWORD. A name with a colon stands between two line breaks instead.
std::string token_text(const access::Credentials& credentials) {
  const std::string& user = credentials.user;
  return (user.contains(':') ? "\n" + user + "\n" : user + ":") + credentials.secret;
}

// The token of an account is sealed with a secret of its keyspace, so it is void in every other one.
std::string account_secret(const Call& call) {
  return call.context.directory.secret() + "/" + call.space->name;
}

// `done` runs once call.account is set, if the password matches. False: there is no such account.
bool check_account(Call& call, const std::string& name, const std::string& password,
                   Callback<void()> done) {
  const auto user = call.accounts()->users.find(name);
  if (user == call.accounts()->users.end() || user->second.password_hash.empty()) return false;
  auto on_checked = [weak = call.weak_from_this(), name, hash = user->second.password_hash,
                     done = std::move(done)](const Result<bool>& matches) mutable {
    const CallPtr self = weak.lock();
    if (!self) return;
    if (!matches) return self->fail(failure_of(matches.error()));
    if (*matches) {
      self->account = name;
      self->account_hash = hash;
      if (const auto& memory = self->charge()->account(); memory && !memory->is_signed_in())
        memory->sign_in();
    }
    done();
  };
  node::Passwords& passwords = call.context.service.gate().passwords;
  passwords.check(call.from, {name, user->second.password_hash, password}, std::move(on_checked));
  return true;
}

const Failure kWrongPassword{Code::kInvalidArgument,
                             "etcdserver: authentication failed, invalid user ID or password"};

void send_token(Call& call, const access::Credentials& credentials) {
  const std::string sealed = access::seal(call.context.directory.secret(), token_text(credentials));
  call.reply_without_term(Writer().text(etcdpb::Token::kToken, text::to_base64(sealed)).take());
}

// etcd's Go client may never ask again after "not enabled". So a user gets its token already while
// the users are not enforced, and its watches outlast the end of the role `anonymous`.
void authenticate_early(Call& call, const access::Credentials& credentials) {
  const Failure refusal = call.accounts() ? kWrongPassword
                                          : Failure{Code::kFailedPrecondition,
                                                    "etcdserver: authentication is not enabled"};
  node::Gate& gate = call.context.service.gate();
  const auto& users = gate.directory.users().users;
  const auto user = users.find(credentials.user);
  if (call.accounts() || user == users.end()) return call.fail(refusal);
  gate.passwords.check(
      call.from, {credentials.user, user->second.password_hash, credentials.secret},
      [weak = call.weak_from_this(), credentials, refusal](const Result<bool>& matches) {
        const CallPtr self = weak.lock();
        if (!self) return;
        if (!matches) return self->fail(failure_of(matches.error()));
        *matches ? send_token(*self, credentials) : self->fail(refusal);
      });
}

void authenticate_user(Call& call) {
  const Fields fields(call.request);
  const access::Credentials credentials{fields.text(Password::kName),
                                        fields.text(Password::kPassword)};
  if (!call.context.service.gate().has_users()) return authenticate_early(call, credentials);
  if (credentials.user.empty()) return call.fail(kWrongPassword);
  call.caller = make_caller(call, credentials);
  call.caller->prepare([weak = call.weak_from_this(), credentials] {
    const CallPtr self = weak.lock();
    if (!self) return;
    if (const Result<> known = self->caller->may_enter(); !known)
      return self->fail(known.error().code == ErrorCode::kUnauthenticated
                            ? kWrongPassword
                            : failure_of(known.error()));
    const Directory& directory = self->context.directory;
    if (const auto name = directory.keyspace_of(credentials.user); self->port == 0 && !name.empty())
      self->space = &self->context.space(name);
    send_token(*self, credentials);
  });
}

}  // namespace

bool find_account(Call& call, Callback<void()> done) {
  if (call.token.empty()) {
    // Without users of the cluster, a certificate of nobody is refused as etcd refuses it.
    if (!call.accounts()->users.contains(call.certified.name) &&
        call.context.service.gate().has_users())
      return false;
    call.account = call.certified.name;
    done();
    return true;
  }
  const std::optional<access::Credentials> its = account_credentials(call);
  return its && check_account(call, its->user, its->secret, std::move(done));
}

std::optional<access::Credentials> account_credentials(const Call& call) {
  const auto text =
      access::unseal(account_secret(call), text::from_base64(call.token).value_or(""));
  if (!text) return std::nullopt;
  const Fields fields(*text);
  return access::Credentials{fields.text(Password::kName), fields.text(Password::kPassword)};
}

void authenticate(Call& call) {
  const Fields fields(call.request);
  auto on_checked = [weak = call.weak_from_this(),
                     text = Writer()
                                .text(Password::kName, fields.bytes(Password::kName))
                                .text(Password::kPassword, fields.bytes(Password::kPassword))
                                .take()] {
    const CallPtr self = weak.lock();
    if (self->account.empty()) return authenticate_user(*self);
    self->reply_without_term(
        Writer()
            .text(etcdpb::Token::kToken, text::to_base64(access::seal(account_secret(*self), text)))
            .take());
  };
  if (!call.accounts() || !check_account(call, fields.text(Password::kName),
                                         fields.text(Password::kPassword), std::move(on_checked)))
    authenticate_user(call);
}

void read_credentials(Call& call, const http::Head& head) {
  // A node that is starting may yet learn of users.
  if (call.context.directory.is_read() && !call.context.service.gate().may_have_users() &&
      !call.accounts())
    return;
  call.from = head.stream->peer();
  // A browser adds its user's certificate to requests that pages of other sites make.
  if (head["origin"].empty()) call.certified = head.stream->certified();
  const std::string_view token = head["token"].empty() ? head["authorization"] : head["token"];
  call.token = token.substr(token.rfind(' ') + 1, kTokenBytesMax);
}

std::shared_ptr<node::Caller> caller_of(const Call& call) {
  if (call.token.empty()) return make_caller(call, {});
  auto& callers = call.context.callers;
  if (callers.size() >= kCallersMax) callers.clear();
  auto& caller = callers[call.from.host + " " + call.token];
  if (!caller) caller = make_caller(call, credentials_of(call));
  return caller;
}

void show_auth_status(Call& call) {
  node::Gate& gate = call.context.service.gate();
  // The users' record has the revision -1 before its first change, where etcd has 1.
  const Accounts* accounts = call.context.directory.accounts_of(call.space->name);
  const int64_t revision =
      gate.directory.revision().value() + (accounts ? accounts->revision + 1 : 2);
  call.reply_without_term(
      Writer()
          .number(etcdpb::AuthStatus::kEnabled, gate.has_users() || call.accounts())
          .number(etcdpb::AuthStatus::kAuthRevision, revision)
          .take());
}

}  // namespace kahuna::gateway::etcd
