#include "kahuna/gateway/etcd/tokens.h"

#include "kahuna/access/secrets.h"
#include "kahuna/node/auth/gate.h"
#include "kahuna/text/reader.h"

namespace kahuna::gateway::etcd {
namespace {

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

// USER:PASSWORD, as older nodes read it. A name with a colon stands between two line breaks instead.
std::string token_text(const access::Credentials& credentials) {
  const std::string& user = credentials.user;
  return (user.contains(':') ? "\n" + user + "\n" : user + ":") + credentials.secret;
}

}  // namespace

void read_credentials(Call& call, const http::Head& head) {
  // A node that is starting may yet learn of users.
  if (call.context.self && !call.context.service.gate().may_have_users()) return;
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

void authenticate(Call& call) {
  static const Failure kWrong{Code::kInvalidArgument,
                              "etcdserver: authentication failed, invalid user ID or password"};
  if (!call.context.service.gate().has_users())
    return call.fail({Code::kFailedPrecondition, "etcdserver: authentication is not enabled"});
  const Fields fields(call.request);
  const access::Credentials credentials{fields.text(1), fields.text(2)};
  if (credentials.user.empty()) return call.fail(kWrong);
  call.caller = make_caller(call, credentials);
  call.caller->prepare([weak = call.weak_from_this(), credentials] {
    const CallPtr self = weak.lock();
    if (!self) return;
    if (const Result<> known = self->caller->may_enter(); !known)
      return self->fail(
          known.error().code == ErrorCode::kUnauthenticated ? kWrong : failure_of(known.error()));
    const Directory& directory = self->context.directory;
    if (const auto name = directory.keyspace_of(credentials.user); self->port == 0 && !name.empty())
      self->space = &self->context.space(name);
    const std::string sealed = access::seal(directory.secret(), token_text(credentials));
    self->reply_without_term(Writer().text(2, text::to_base64(sealed)).take());
  });
}

void show_auth_status(Call& call) {
  node::Gate& gate = call.context.service.gate();
  // The users' record has the revision -1 before its first change, where etcd has 1.
  call.reply_without_term(
      Writer().number(2, gate.has_users()).number(3, gate.directory.revision().value() + 2).take());
}

}  // namespace kahuna::gateway::etcd
