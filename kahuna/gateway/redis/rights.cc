// The part of a connection that authenticates its client and authorizes its commands.
#include <algorithm>

#include "kahuna/access/secrets.h"
#include "kahuna/gateway/redis/connection.h"
#include "kahuna/gateway/redis/protocol/text.h"
#include "kahuna/node/auth/caller.h"
#include "kahuna/node/auth/gate.h"
#include "kahuna/text/typed.h"
#include "runtime/probe.h"

namespace kahuna::gateway::redis {
namespace {

// Of AUTH, and of HELLO with the option AUTH.
std::optional<access::Credentials> credentials_in(const Command& command, Args args) {
  const auto of = [](std::string_view user, std::string_view secret) {
    // Clients that are given no user's name send this one.
    const bool is_token =
        user == "default" && kahuna::text::trimmed(secret).starts_with(access::kTokenPrefix);
    return access::Credentials{std::string(is_token ? "" : user), std::string(secret)};
  };
  if (command.name == "auth" && args.size() <= 3)
    return of(args.size() == 3 ? args[1] : "default", args.back());
  if (command.name != "hello") return std::nullopt;
  for (size_t i = 2; i + 2 < args.size(); i += 2)
    if (is_keyword(args[i], "auth")) return of(args[i + 1], args[i + 2]);
  return std::nullopt;
}

// The likely cause if these credentials are wrong; empty if none is known.
std::string flaw_of(const access::Credentials& credentials) {
  if (!credentials.secret.contains(access::kTokenPrefix))
    return kahuna::text::password_flaw(credentials.secret);
  const Result<std::string_view> token = kahuna::text::read_token(credentials.secret);
  return token ? "" : token.error().text;
}

}  // namespace

Result<> check_permission(node::Caller& caller, const Command& command, Args args) {
  if (command.control == Control::kQuit || command.control == Control::kReset) return {};
  Result<> permission = caller.may_enter();
  bool administers = false;
  each_right(command, args, [&](access::Right right, std::string_view name, bool is_prefix) {
    if (permission) permission = is_prefix ? caller.may_all(right, name) : caller.may(right, name);
    administers |= right == access::Right::kAdmin && name.empty();
  });
  constexpr size_t kKillWordsMax = 16;  // all filters of CLIENT KILL, with their values
  // Later arguments may be secrets, as of CONFIG SET requirepass.
  const auto action = [&](size_t words) {
    std::string text(command.name);
    for (const std::string_view word : args.subspan(1).first(std::min(args.size() - 1, words)))
      text += " " + access::shown(word);
    return text;
  };
  if (permission && administers)
    permission = caller.may_administer(action(command.name == "client|kill" ? kKillWordsMax : 2));
  else if (permission && command.name.starts_with("flush"))
    caller.note("prefix-deleted", action(0));
  if (!permission && permission.error().code == ErrorCode::kDenied && command.name == "scan")
    permission.error().text += "; with rights on a prefix, use MATCH PREFIX*";
  return permission;
}

std::shared_ptr<node::Caller> Connection::make_caller(access::Credentials credentials) const {
  const Stream& stream = transport_.stream();
  auto caller =
      std::make_shared<node::Caller>(context_.cluster.service.gate(), "redis", stream.peer(),
                                     stream.certified(), std::move(credentials));
  caller->bind(account());
  return caller;
}

bool Connection::awaits_caller(const CountedPtr<Entry>& next) {
  node::FrontendApi& service = context_.cluster.service;
  // Before the service opens, commands on keys get LOADING.
  if (!(service.view().is_open() ? service.gate().may_have_users() : service.gate().has_users())) {
    caller_.reset();
    return false;
  }
  if (!caller_) caller_ = presented_ ? presented_ : make_caller({});
  if (is_preparing_ || caller_->is_ready()) return is_preparing_;
  is_preparing_ = true;
  caller_->prepare([this, next] {
    if (!next->is_there()) return;  // the connection is gone
    is_preparing_ = false;
    transport_.request_flush();
  });
  return true;
}

bool Connection::signs_in(const CountedPtr<Entry>& entry) {
  if (!entry->command || !entry->command->sets_state) return false;
  std::optional<access::Credentials> credentials = credentials_in(*entry->command, entry->args());
  if (!credentials || (queued_ && !caller_)) return false;
  if (queued_) {
    queued_->is_void = true;
    entry->reply(Reply::error("ERR AUTH inside MULTI is not allowed"));
    return true;
  }
  const std::string flaw = flaw_of(*credentials);
  const std::shared_ptr<node::Caller> caller = make_caller(*std::move(credentials));
  if (!caller_) {
    presented_ = caller;
    return false;
  }
  caller->sign_in(account(), [this, entry, caller, flaw] {
    if (!entry->is_there()) return;
    if (const Result<> entered = caller->may_enter(); !entered) {
      const bool is_wrong = entered.error().code == ErrorCode::kUnauthenticated;
      Reply refusal = is_wrong ? wrong_password() : reply_of(entered.error());
      if (is_wrong && !flaw.empty()) refusal.text += " Note that " + flaw + ".";
      return entry->reply(refusal);
    }
    const Reply reply =
        entry->command->name == "auth" ? Reply::ok() : hello(entry->args(), client_);
    if (reply.kind != Reply::Kind::kError) {
      caller_ = presented_ = caller;
      monitor_subscriptions();
    }
    entry->reply(reply);
  });
  return true;
}

void Connection::authorize(Entry& entry) const {
  entry.client = client_.id;
  entry.database = client_.database;
  entry.inspects = entry.command && client_.inspects(*entry.command);
  if (!caller_ || !entry.command) return;
  const Result<> permission = check_permission(*caller_, *entry.command, entry.args());
  if (permission && entry.command->run_in_scope && context_.cluster.service.gate().has_users())
    entry.grants = std::make_shared<const access::Grants>(caller_->grants());
  if (permission) return;
  entry.refusal = reply_of(permission.error()).text;
  entry.command = nullptr;
}

}  // namespace kahuna::gateway::redis
