// The commands of publish and subscribe.
#include <algorithm>
#include <map>

#include "kahuna/gateway/redis/cluster/txn_database.h"
#include "kahuna/gateway/redis/connection.h"
#include "kahuna/gateway/redis/execution/name_filter.h"
#include "kahuna/gateway/redis/execution/scope.h"
#include "kahuna/gateway/redis/protocol/text.h"
#include "kahuna/node/auth/caller.h"

namespace kahuna::gateway::redis {
namespace {

constexpr size_t kMessageBytes = 64;  // beside its texts

bool names_patterns(const Command& command) {
  return command.name.starts_with('p');
}

}  // namespace

// A channel has the rights of a key of its name.
void needs_to_publish(Args args, const NeedRight& need) {
  need(access::Right::kWrite, args[1], false);
}

void needs_to_subscribe(Args args, const NeedRight& need) {
  const bool is_pattern = is_keyword(args[0], "psubscribe");
  for (const std::string_view name : args.subspan(1)) {
    if (may_match_events(name, is_pattern))
      need(access::Right::kRead, "", true);
    else
      need(access::Right::kRead, is_pattern ? literal_prefix(name) : name, is_pattern);
  }
}

void needs_to_list_channels(Args args, const NeedRight& need) {
  if (!is_keyword(args[1], "numsub"))
    return need(access::Right::kRead, args.size() > 2 ? literal_prefix(args[2]) : "", true);
  for (const std::string_view name : args.subspan(2)) need(access::Right::kRead, name, false);
}

// Inside a transaction the reply is the message's place, which submit() replaces.
Result<Reply> publish(Args args, Scope& scope) {
  RETURN_IF_ERROR(scope.context.cluster.is_upgraded());
  Message message{std::string(args[1]), std::string(args[2])};
  if (!scope.txn) {
    ASSIGN_OR_RETURN(const auto receivers, scope.context.publisher.publish(scope.s, {message}));
    return Reply::integer(receivers.front());
  }
  RETURN_IF_ERROR(scope.txn->charge().take(kMessageBytes + args[1].size() + args[2].size()));
  scope.messages->push_back(std::move(message));
  return Reply::integer(std::ssize(*scope.messages) - 1);
}

Result<Reply> pubsub(Args args, Scope& scope) {
  const std::string verb = lower_case(args[1]);
  const std::string_view pattern = args.size() == 3 ? args[2] : "*";
  Packer notice = make_notice(Notice::kChannels);
  if (verb == "numsub") {
    notice.number(0).number(0);
    for (const std::string_view name : std::set(args.begin() + 2, args.end())) notice.text(name);
  } else if ((verb == "channels" && args.size() <= 3) || (verb == "numpat" && args.size() == 2)) {
    // A node cannot yield while it answers a notice, so only this fiber matches a long pattern.
    constexpr size_t kSentPatternBytesMax = 64;
    notice.number(verb == "numpat" ? 1 : 0).number(1);
    notice.text(pattern.size() <= kSentPatternBytesMax ? pattern : "*");
  } else {
    return other_subcommand(args, {"CHANNELS [pattern]", "NUMPAT", "NUMSUB [channel ...]"});
  }
  RETURN_IF_ERROR(scope.context.cluster.is_upgraded());
  const std::string answers = scope.context.notices.ask_all(scope.s, notice.bytes);
  std::map<std::string_view, int64_t> subscribers;
  for (Unpacker in(answers); !in.is_at_end();) {
    int64_t& count = subscribers[in.text()];
    count += static_cast<int64_t>(in.number());
  }
  if (verb == "numpat") return Reply::integer(std::ssize(subscribers));
  std::vector<Reply> items;
  if (verb == "channels") {
    NameFilter filter(scope, pattern);
    for (const auto& [name, count] : subscribers)
      if (filter.passes(name)) items.push_back(Reply::bulk(std::string(name)));
    RETURN_IF_ERROR(filter.status());
    return Reply::list(std::move(items));
  }
  for (const std::string_view name : args.subspan(2))
    items.insert(items.end(), {Reply::bulk(std::string(name)), Reply::integer(subscribers[name])});
  return Reply::list(std::move(items));
}

// --- the connection as a subscriber ---

Reply Connection::confirmation(const Command& command, Reply name) const {
  return {.kind = Reply::Kind::kPush,
          .items = {Reply::bulk(std::string(command.name)), std::move(name),
                    Reply::integer(static_cast<int64_t>(subscriptions()))}};
}

void Connection::subscribe(const CountedPtr<Entry>& entry) {
  if (subscriptions() + entry->args().size() - 1 > kSubscriptionsMax)
    return entry->reply(Reply::error("ERR a connection has at most " +
                                     std::to_string(kSubscriptionsMax) + " subscriptions"));
  context_.cluster.spawn("redis subscribe", [this, entry,
                                             &all = context_.subscriptions](Suspend s) {
    const bool is_pattern = names_patterns(*entry->command);
    const Args names = entry->args().subspan(1);
    const Result<> prepared = all.prepare(s, std::ranges::any_of(names, [&](std::string_view name) {
                                            return may_match_events(name, is_pattern);
                                          }));
    if (!entry->is_there()) return;
    if (!prepared) return entry->reply(reply_of(prepared.error()));
    std::vector<Reply> replies;
    for (const std::string_view name : names) {
      all.add(client_.id, *this, name, is_pattern);
      replies.push_back(confirmation(*entry->command, Reply::bulk(std::string(name))));
    }
    monitor_subscriptions();
    on_replies(*entry, replies);
  });
}

void Connection::monitor_subscriptions() {
  if (!caller_ || subscriptions() == 0) return;
  monitor_ = caller_->monitor([this, caller = caller_] {
    for (const Names* names : {&channels, &patterns}) {
      std::vector<std::string_view> args{names == &patterns ? "psubscribe" : "subscribe"};
      args.insert(args.end(), names->begin(), names->end());
      if (!check_permission(*caller, *context_.commands.find(args[0]), args)) return disconnect();
    }
  });
}

void Connection::unsubscribe(Entry& entry) {
  const bool is_pattern = names_patterns(*entry.command);
  const Names& own = is_pattern ? patterns : channels;
  std::vector<std::string> names(entry.args().begin() + 1, entry.args().end());
  if (names.empty()) names.assign(own.begin(), own.end());
  std::vector<Reply> replies;
  for (std::string& name : names) {
    context_.subscriptions.remove(client_.id, *this, name, is_pattern);
    replies.push_back(confirmation(*entry.command, Reply::bulk(std::move(name))));
  }
  if (replies.empty()) replies.push_back(confirmation(*entry.command, Reply::nil()));
  if (subscriptions() == 0) monitor_.reset();
  on_replies(entry, replies);
}

// RESP2 cannot tell a message from a reply.
bool Connection::answers_as_subscriber(Entry& entry) {
  if (subscriptions() == 0 || client_.version != Version::kResp2) return false;
  const Control control = entry.command->control;
  if (control == Control::kSubscribe || control == Control::kUnsubscribe ||
      control == Control::kQuit || control == Control::kReset)
    return false;
  const Args args = entry.args();
  if (entry.command->name == "ping" && args.size() <= 2)
    entry.reply(Reply::list(
        {Reply::bulk("pong"), Reply::bulk(std::string(args.size() == 2 ? args[1] : ""))}));
  else
    entry.reply(Reply::error("ERR Can't execute '" + std::string(entry.command->name) +
                             "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are "
                             "allowed in this context"));
  return true;
}

void Connection::push(const Reply& message) {
  if (has_ended_) return;
  // The user's rights may have changed since the subscription.
  const std::string& channel = message.items[message.items.size() - 2].text;
  if (transport_.unsent_bytes() > kUnreadMessagesBytesMax ||
      (caller_ &&
       !caller_->may(access::Right::kRead, may_match_events(channel, false) ? "" : channel)))
    return disconnect();
  send({&message, 1});
}

void Connection::disconnect() {
  if (std::exchange(has_ended_, true)) return;
  is_leaving_ = true;
  transport_.abort();
}

}  // namespace kahuna::gateway::redis
