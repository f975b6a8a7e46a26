#include "kahuna/gateway/etcd/call.h"

#include <algorithm>

#include "kahuna/gateway/etcd/methods.h"
#include "kahuna/node/auth/gate.h"
#include "schemas/protobuf_generated.h"

namespace kahuna::gateway::etcd {
namespace {

const keyspace::Keys kAllKeys = keys_under("");

bool prefix_covers(const std::string& prefix, const keyspace::Keys& keys) {
  if (!keys.key.starts_with(prefix)) return false;
  const keyspace::Keys granted = keys_under(prefix);
  return granted.is_open() || (!keys.is_open() && keys.end <= granted.end);
}

bool has_put(const Step& step) {
  return step.what == Step::What::kPut || std::ranges::any_of(step.then, has_put) ||
         std::ranges::any_of(step.otherwise, has_put);
}

}  // namespace

Call::Call(ServerContext& its_context, const Method& its_method,
           std::shared_ptr<grpc::Responder> responder)
    : context(its_context), method(its_method), responder_(std::move(responder)) {
  node::Meter::Operation*& operation = context.counted[&method];
  if (!operation) {
    operation = &context.service.meter().operation("etcd", method.name);
    operation->may_last = method.span != Span::kShort;
  }
  counted = operation;
  ++counted->begun;
  begun_ = context.service.meter().begin(*operation);
}

void Call::count(node::Ending ending) {
  std::exchange(begun_, {}).end(ending, [this] {
    // The requests of other methods have no key in this field, and some have a password.
    static_assert(etcdpb::Range::kKey == etcdpb::Put::kKey &&
                  etcdpb::Range::kKey == etcdpb::Delete::kKey);
    // Without users, the log of slow requests is open to everybody.
    const bool has_key =
        (method.name == "range" || method.name == "put" || method.name == "delete-range") &&
        (context.service.gate().has_users() || !space || !accounts());
    return node::Meter::Subject{charge() ? charge()->account().get() : nullptr,
                                has_key ? Fields(request).text(etcdpb::Range::kKey) : ""};
  });
}

void Call::submit(Request operation) {
  this->submit(std::move(operation),
               [](Call& call, const Reply& done) { call.reply(done.status.revision); });
}

// A call that waits has no charge, since it polls and keeps no reply.
void Call::send_to_keyspace(Request operation, node::Keyspaces::Done done, size_t pairs_bytes_max,
                            Duration extra_time) const {
  context.keyspaces.send(space->name, std::move(operation), std::move(done),
                         node::Keyspaces::kTimeout + extra_time,
                         method.span == Span::kShort ? charge() : nullptr,
                         {.pairs_bytes_max = pairs_bytes_max, .is_release = method.is_urgent()});
}

bool Call::accepts(const Result<Reply>& reply) {
  // The error of an abandoned read is no sign of a missing leader.
  if (reply || !charge()->is_abandoned()) space->note(reply);
  if (is_served(reply)) return true;
  if (is_refused(reply, Refusal::kNoKeyspace))
    space->read_status_batched([self = shared_from_this()](const Result<Reply>& status) {
      if (!is_served(status)) self->fail(failure_of(status));
      if (self->is_open()) self->method.run(*self);
    });
  else
    fail(failure_of(reply));
  return false;
}

bool Call::adds_data(const Request& operation) {
  const bool is_first_piece = operation.what == Request::What::kStage && operation.seconds == 0;
  return operation.what == Request::What::kGrant ||
         ((operation.what == Request::What::kStep || is_first_piece) && has_put(operation.step));
}

// Other loops may have written or compacted since this loop's last request.
void Call::refuse_if_full() {
  space->read_status_batched([self = shared_from_this()](const Result<Reply>& status) {
    if (!is_served(status)) self->fail(failure_of(status));
    if (self->is_open() && self->space->is_full()) self->fail(kNoSpace);
    if (self->is_open()) self->method.run(*self);
  });
}

// --- rights ---

const Accounts* Call::accounts() const {
  const Accounts* its = context.directory.accounts_of(space->name);
  return its && its->is_enabled ? its : nullptr;
}

Outcome<> Call::authorize_account(Right right, const keyspace::Keys* keys) const {
  const Accounts* its = accounts();
  if (!its && !context.service.gate().has_users()) return {};
  if (account.empty() && token.empty()) return std::unexpected(kNoUser);
  if (!its || !its->users.contains(account) ||
      (!token.empty() && its->users.at(account).password_hash != account_hash))
    return std::unexpected(token.empty() ? kPermissionDenied : kInvalidToken);
  if (right == Right::kNone || !keys || its->permits(account, right, *keys)) return {};
  return std::unexpected(kPermissionDenied);
}

Outcome<> Call::authorize_management() const {
  if (!is_guarded()) return {};
  if (caller) return authorize(Right::kAdmin, &kAllKeys);
  const Outcome<> known = authorize_account(Right::kNone, nullptr);
  if (!known || !accounts() || accounts()->is_root(account)) return known;
  return std::unexpected(kPermissionDenied);
}

Outcome<> Call::authorize(Right right, const keyspace::Keys* keys) const {
  if (!caller) return is_guarded() ? authorize_account(right, keys) : Outcome<>();
  const Result<access::Grants> grants = caller->grants_in(space->name);
  if (!grants && grants.error().code == ErrorCode::kUnauthenticated && !token.empty())
    return std::unexpected(kInvalidToken);
  // Without a token, only the certificate of an unknown user is refused here.
  if (!grants && grants.error().code == ErrorCode::kUnauthenticated)
    return std::unexpected(
        Failure{Code::kPermissionDenied, "etcdserver: permission denied: " + grants.error().text});
  if (!grants) return std::unexpected(failure_of(grants.error()));
  if (right == Right::kNone || context.directory.keyspace_of(caller->user()) == space->name)
    return {};
  for (const auto& [prefix, granted] : *grants)
    if (granted >= right && (!keys || prefix_covers(prefix, *keys))) return {};
  const std::string object =
      !keys ? "any key"
            : (keys->end.empty() ? "the key " : "a range from ") + access::shown(keys->key);
  return std::unexpected(failure_of(
      caller->lacks(right, object + " of the keyspace " + access::shown(space->name)).error()));
}

bool Call::passes(const Outcome<>& permission) {
  if (!permission) fail(permission.error());
  return permission.has_value();
}

bool Call::may_keep(keyspace::Keys keys) {
  kept_keys = std::make_unique<keyspace::Keys>(std::move(keys));
  return may(method.right, *kept_keys);
}

bool Call::may(const Step& step) {
  if (!is_guarded()) return true;
  if (step.what != Step::What::kTxn) {
    const bool writes = step.what != Step::What::kRange;
    if (!may(writes ? Right::kWrite : Right::kRead, step.keys)) return false;
    // Without users, the report of their rates is open to everybody.
    if (node::Gate& gate = context.service.gate(); gate.has_users())
      gate.count_access(caller ? caller->user() : account, writes);
    return !step.wants_previous || may(Right::kRead, step.keys);
  }
  const auto may_compare = [this](const keyspace::Compare& each) {
    return may(Right::kRead, each.keys);
  };
  const auto may_take = [this](const Step& inner) { return may(inner); };
  return std::ranges::all_of(step.compares, may_compare) &&
         std::ranges::all_of(step.then, may_take) && std::ranges::all_of(step.otherwise, may_take);
}

// --- answers ---

void Call::finish() {
  count(node::Ending::kOk);
  responder_->finish(Code::kOk);
}

void Call::reply(int64_t revision, std::string_view fields) {
  send(space->header(revision).append(fields));
  finish();
}

void Call::reply_without_term(std::string_view fields) {
  std::string message;
  add_header(message, {space->cluster_id(), context.self.value()});
  send(message.append(fields));
  finish();
}

void Call::fail(const Failure& failure) {
  count(failure.kind == Failure::Kind::kTimedOut ? node::Ending::kUnknown
        : is_transient(failure)                  ? node::Ending::kUnavailable
                                                 : node::Ending::kRefused);
  // A connection of HTTP/1.1 must read the rest of this request before the next.
  responder_->response().resume_body();
  const bool lacks_leader =
      needs_leader && space->is_leaderless() && failure.kind == Failure::Kind::kLeaderChanged;
  responder_->finish(failure.code, lacks_leader ? kNoLeader.text : failure.text);
}

void Call::end() {
  if (method.span != Span::kShort) count(node::Ending::kOk);
  if (on_end) context.later({}, std::move(on_end));
}

}  // namespace kahuna::gateway::etcd
