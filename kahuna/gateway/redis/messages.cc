// The commands of publish and subscribe.
#include <algorithm>
#include <map>

#include "kahuna/gateway/redis/cluster/txn_database.h"
#include "kahuna/gateway/redis/connection.h"
#include "kahuna/gateway/redis/execution/name_filter.h"
#include "kahuna/gateway/redis/execution/scope.h"
#include "kahuna/gateway/redis/protocol/text.h"
#include "kahuna/node/admission/fiber_permit.h"
#include "kahuna/node/auth/caller.h"

namespace kahuna::gateway::redis {
namespace {

constexpr size_t kMessageBytes = 64;  // beside its texts

// By ChannelKind.
constexpr std::string_view kSubscribeCommands[] = {"subscribe", "psubscribe", "ssubscribe"};

ChannelKind channel_kind(const Command& command) {
  if (command.name == "ssubscribe" || command.name == "sunsubscribe") return ChannelKind::kShard;
  return command.name.starts_with('p') ? ChannelKind::kPattern : ChannelKind::kPlain;
}

std::optional<Reply> refuse_channels(Args names) {
  for (const std::string_view name : names)
    if (name.size() > kChannelBytesMax)
      return Reply::error("ERR the name of a channel has 1 MiB at most");
  return std::nullopt;
}

}  // namespace

// A channel has the rights of a key of its name.
void needs_to_publish(Args args, const NeedRight& need) {
  need(access::Right::kWrite, args[1], false);
}

void needs_to_subscribe(Args args, const NeedRight& need) {
  const bool is_pattern = is_keyword(args[0], "psubscribe");
  for (const std::string_view name : args.subspan(1)) {
    if (is_sentinel_channel(name)) continue;
    if (may_match_events(name, is_pattern))
      need(access::Right::kRead, "", true);
    else
      need(access::Right::kRead, is_pattern ? literal_prefix(name) : name, is_pattern);
  }
}

void needs_to_list_channels(Args args, const NeedRight& need) {
  if (!is_keyword(args[1], "numsub") && !is_keyword(args[1], "shardnumsub"))
    return need(access::Right::kRead, args.size() > 2 ? literal_prefix(args[2]) : "", true);
  for (const std::string_view name : args.subspan(2)) need(access::Right::kRead, name, false);
}

// SPUBLISH, too. Inside a transaction the reply is the message's place, which submit() replaces.
Result<Reply> publish(Args args, Scope& scope) {
  if (auto refusal = refuse_channels(args.subspan(1, 1))) return *std::move(refusal);
  if (args[2].size() > kMessageBytesMax) return Reply::error("ERR a message has 16 MiB at most");
  if (is_sentinel_channel(args[1]) || args[1].starts_with(kShardPrefix))
    return Reply::error("ERR this channel is reserved");
  const bool is_shard = is_keyword(args[0], "spublish");
  Message message{std::string(is_shard ? kShardPrefix : "").append(args[1]), std::string(args[2])};
  if (!scope.txn) {
    node::FiberPermit permit(scope.context.cluster.service.admission());
    permit.acquire(scope.s, node::demand_of_batch(1, 1, args[1].size() + args[2].size()));
    std::vector<Message> one;
    one.push_back(std::move(message));
    ASSIGN_OR_RETURN(const auto receivers,
                     scope.context.publisher.publish(scope.s, std::move(one)));
    return Reply::integer(receivers.front());
  }
  RETURN_IF_ERROR(scope.txn->charge().take(kMessageBytes + args[1].size() + args[2].size()));
  scope.messages->push_back(std::move(message));
  return Reply::integer(std::ssize(*scope.messages) - 1);
}

Result<Reply> pubsub(Args args, Scope& scope) {
  std::string verb = lower_case(args[1]);
  const bool is_shard = verb == "shardchannels" || verb == "shardnumsub";
  if (is_shard) verb.erase(0, std::string_view("shard").size());
  const ChannelKind kind = is_shard ? ChannelKind::kShard : ChannelKind::kPlain;
  const std::string_view pattern = args.size() == 3 ? args[2] : "*";
  Packer notice = make_notice(Notice::kChannels);
  notice.number(std::to_underlying(verb == "numpat" ? ChannelKind::kPattern : kind));
  if (verb == "numsub") {
    notice.number(0);
    for (const std::string_view name : std::set(args.begin() + 2, args.end())) notice.text(name);
    if (notice.bytes.size() > 4 * kChannelBytesMax)
      return Reply::error("ERR the names of these channels have more than 4 MiB together");
  } else if ((verb == "channels" && args.size() <= 3) || (verb == "numpat" && args.size() == 2)) {
    // A node cannot yield while it answers a notice, so only this fiber matches a long pattern.
    constexpr size_t kSentPatternBytesMax = 64;
    notice.number(1);
    notice.text(pattern.size() <= kSentPatternBytesMax ? pattern : "*");
  } else {
    return other_subcommand(args, {"CHANNELS [pattern]", "NUMPAT", "NUMSUB [channel ...]",
                                   "SHARDCHANNELS [pattern]", "SHARDNUMSUB [channel ...]"});
  }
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
  const size_t shards = names(ChannelKind::kShard).size();
  const size_t left =
      channel_kind(command) == ChannelKind::kShard ? shards : subscriptions() - shards;
  return {.kind = Reply::Kind::kPush,
          .items = {Reply::bulk(std::string(command.name)), std::move(name),
                    Reply::integer(static_cast<int64_t>(left))}};
}

void Connection::subscribe(const CountedPtr<Entry>& entry) {
  if (subscriptions() + entry->args().size() - 1 > kSubscriptionsMax)
    return entry->reply(Reply::error("ERR a connection has at most " +
                                     std::to_string(kSubscriptionsMax) + " subscriptions"));
  if (const auto refusal = refuse_channels(entry->args().subspan(1))) return entry->reply(*refusal);
  context_.cluster.spawn(
      "redis subscribe", [this, entry, &all = context_.subscriptions](Suspend s) {
        const ChannelKind kind = channel_kind(*entry->command);
        const bool is_pattern = kind == ChannelKind::kPattern;
        const Args names = entry->args().subspan(1);
        if (!entry->is_there()) return;
        const auto wants_events = [&](std::string_view name) {
          return !is_of_sentinel && may_match_events(name, is_pattern);
        };
        const Result<> prepared = all.prepare(s, std::ranges::any_of(names, wants_events));
        if (!entry->is_there()) return;
        if (!prepared) return entry->reply(reply_of(prepared.error()));
        std::vector<Reply> replies;
        for (const std::string_view name : names) {
          all.add(client_.id, *this, name, kind);
          if (name == kSwitchChannel || is_of_sentinel) context_.sentinel.wake();
          replies.push_back(confirmation(*entry->command, Reply::bulk(std::string(name))));
        }
        monitor_subscriptions();
        on_replies(*entry, replies);
      });
}

void Connection::monitor_subscriptions() {
  if (!caller_ || subscriptions() == 0) return;
  monitor_ = caller_->monitor([this, caller = caller_] {
    for (const ChannelKind kind : kChannelKinds) {
      std::vector<std::string_view> args{kSubscribeCommands[std::to_underlying(kind)]};
      args.insert(args.end(), names(kind).begin(), names(kind).end());
      const Command* command = known_commands().find(args[0]);
      if (command && !check_permission(*caller, *command, args)) return disconnect();
    }
  });
}

void Connection::unsubscribe(Entry& entry) {
  const ChannelKind kind = channel_kind(*entry.command);
  const Names& own = Subscriber::names(kind);
  std::vector<std::string> names(entry.args().begin() + 1, entry.args().end());
  if (names.empty()) names.assign(own.begin(), own.end());
  std::vector<Reply> replies;
  for (std::string& name : names) {
    context_.subscriptions.remove(client_.id, *this, name, kind);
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
  const size_t bytes = message.items.back().text.size();
  if (transport_.unsent_bytes() > kUnreadMessagesBytesMax ||
      (bytes > kWholeMessageBytesMax && account() && !account()->admit(bytes)) ||
      (caller_ && !is_sentinel_channel(channel) &&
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
