#include "sim/frontends/redis/channels.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <set>

#include "sim/faults/spec.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim::redis {
namespace {

constexpr const char* kAllChannels = "redis-channel*";
// The channel of a subscription to notifications, and the prefix of their keys.
constexpr std::string_view kEvents = "redis-event";
constexpr std::string_view kShardChannel = "redis-channel2";
// A key's last event, `del` or `expired`, follows these.
constexpr std::array<std::string_view, 4> kKeyEvents{"set", "incrby", "append", "expire"};

std::string event_channel(int database, std::string_view event) {
  return fmt::format("{} {} {}", kEvents, database, event);
}

// Takes both forms: __keyspace@0__:KEY with the event as text, and __keyevent@0__:EVENT with the key.
void add_notification(Subscription& subscription, const std::string& channel, std::string key) {
  std::string event = channel.substr(channel.find(':') + 1);
  if (channel.starts_with("__keyspace")) std::swap(event, key);
  if (!key.starts_with(kEvents)) return;
  const int database = std::atoi(channel.c_str() + (channel.find('@') + 1));
  const uint64_t number = parse_number(key.substr(kEvents.size())).value_or(0) +
                          (std::ranges::find(kKeyEvents, event) - kKeyEvents.begin());
  subscription.received.emplace_back(event_channel(database, event), std::to_string(number));
}

std::string draw_channel(RandomStream& random) {
  return fmt::format("{}{}", Channels::kPrefix, random.below(3));
}

// The last command decides whether the message leaves. A DISCARD or an EXEC that answers nil drops it.
std::vector<Command> draw_publish(const std::string& channel, const std::string& text,
                                  RandomStream& random) {
  const Command publish{channel == kShardChannel ? "SPUBLISH" : "PUBLISH", channel, text},
      write{"INCR", "redis-published"};
  switch (random.below(10)) {
    case 0: return {{"MULTI"}, publish, {"DISCARD"}};
    case 1: return {{"WATCH", write[1]}, write, {"MULTI"}, publish, {"EXEC"}};
    case 2:
    case 3: return {{"MULTI"}, publish, write, {"EXEC"}};
    case 4:
    case 5:
      return {{"EVAL", "redis.call(ARGV[3], ARGV[1], ARGV[2]) return redis.call('incr', KEYS[1])",
               "1", write[1], channel, text, publish[0]}};
    default: return {publish};
  }
}

bool covers(const Subscription& subscription, const Message& message) {
  if (message.channel.starts_with(kEvents)) return subscription.channel == kEvents;
  if (subscription.channel.empty()) return message.channel != kShardChannel;
  return subscription.channel == message.channel;
}

// RP3. Null: the subscriber has all of its messages. For RP4, only those count that lie before their
// publisher's entry in `ends`.
const Message* first_missed(const Transcript& transcript, const Subscription& subscription,
                            const std::map<uint64_t, uint64_t>* ends = nullptr) {
  std::set<std::string_view> texts;
  for (const auto& [channel, text] : subscription.received) texts.insert(text);
  for (size_t i = 0; i < transcript.messages.size(); ++i) {
    const Message& message = transcript.messages[i];
    if (ends && (!ends->contains(message.publisher) || i > ends->at(message.publisher))) continue;
    if (message.call.is_done() && subscription.call.precedes(message.call) &&
        covers(subscription, message) && !texts.contains(std::to_string(i)))
      return &message;
  }
  return nullptr;
}

std::optional<std::string> check_subscription(const Transcript& transcript,
                                              const Subscription& subscription) {
  std::set<uint64_t> seen;
  std::map<uint64_t, uint64_t> last_of_publisher;
  for (const auto& [channel, text] : subscription.received) {
    const uint64_t number = parse_number(text).value_or(UINT64_MAX);
    if (number >= transcript.messages.size()) return "gets " + text + ", which was never published";
    const Message& message = transcript.messages[number];
    const auto gets = [&](std::string_view how) {
      return fmt::format("gets the message of #{} {}", message.call.operation, how);
    };
    if (message.channel != channel || !covers(subscription, message))
      return gets("on a wrong channel");
    if (message.call.is_refused()) return gets("although that was refused or aborted");
    if (!seen.insert(number).second) return gets("twice");
    if (message.call.is_done() &&
        std::exchange(last_of_publisher[message.publisher], number) > number)
      return gets("behind a later one of the same connection");
  }
  if (const Message* skipped = first_missed(transcript, subscription, &last_of_publisher))
    return fmt::format("misses the message of #{}, and gets a later one of the same connection",
                       skipped->call.operation);
  const Message* missed =
      subscription.has_settled ? first_missed(transcript, subscription) : nullptr;
  if (!missed) return std::nullopt;
  return fmt::format("misses the message of #{}, and stays connected", missed->call.operation);
}

}  // namespace

void Channels::round(Suspend s, uint64_t arrival, RandomStream& random) {
  constexpr int kSubscribersMax = 3;  // a port may accept few connections
  Transcript& transcript = caller_.transcript();
  if (std::ranges::count_if(transcript.subscriptions, &Subscription::is_connected) <
      kSubscribersMax)
    s.fibers().spawn("redis subscriber", [this, arrival, its = random.split("subscriber")](
                                             Suspend w) mutable { subscribe(w, arrival, its); });
  std::unique_ptr<Connection> connection = caller_.pool.take(random);
  const uint64_t publisher = ++transcript.publishers;
  for (uint64_t left = random.between(1, 2); left > 0 && !connection->is_closed(); --left)
    publish(s, *connection, arrival, publisher, random);
  caller_.pool.give_back(std::move(connection));
  if (random.chance(1, 3) && !caller_.pool.is_stopped()) unsubscribe(s, arrival, random);
  const auto wants_events = [](const Subscription& each) {
    return each.is_connected && each.channel == kEvents;
  };
  for (int i = 0; i < 2 && std::ranges::any_of(transcript.subscriptions, wants_events); ++i)
    end_key(s, arrival, random);
}

void Channels::end_key(Suspend s, uint64_t arrival, RandomStream& random) {
  if (caller_.pool.is_stopped()) return;
  Transcript& transcript = caller_.transcript();
  const bool expires = random.chance(1, 2);
  const int database = random.chance(1, 2) ? 0 : kSpareDatabase;
  const size_t first = transcript.messages.size();
  const std::string key = fmt::format("{}{}", kEvents, first);
  const Call unsent{.outcome = Call::Outcome::kRefused};
  const uint64_t publisher = ++transcript.publishers;
  for (const std::string_view event : kKeyEvents)
    transcript.messages.emplace_back(unsent, event_channel(database, event), publisher);
  Message& last = transcript.messages.emplace_back(
      unsent, event_channel(database, expires ? "expired" : "del"), publisher);
  // The transaction's other key may lie in another partition.
  std::vector<std::vector<Command>> steps{
      {{"SET", key, "1"}},
      {{"INCR", key}},
      {{"MULTI"}, {"APPEND", key, "1"}, {"INCR", "redis-published"}, {"EXEC"}},
      {{"PEXPIRE", key, expires ? std::to_string(random.between(1, 2000)) : "999999999999"}}};
  if (!expires) steps.push_back({{"DEL", key}});
  for (size_t i = 0; i < steps.size() && !caller_.pool.is_stopped(); ++i) {
    Call& call = transcript.messages[first + i].call = caller_.begin(kPrefix, arrival);
    // The last step also causes the expiry, and may be cancelled.
    if (i + 1 == steps.size()) last.call = call;
    caller_.end(call, caller_.send(s, steps[i], random, database));
    if (i + 1 == steps.size()) last.call = call;
    if (!call.is_done()) return;
  }
}

void Channels::unsubscribe(Suspend s, uint64_t arrival, RandomStream& random) {
  Call call = caller_.begin(kPrefix, arrival, false);
  const std::string own = fmt::format("redis-private{}", call.operation);
  // Each command, and the last number of its reply.
  std::vector<std::pair<Command, int64_t>> steps{{{"SUBSCRIBE", own}, 1},
                                                 {{"PSUBSCRIBE", own}, 2},
                                                 {{"SUBSCRIBE", own}, 2},
                                                 {{"UNSUBSCRIBE", "other"}, 2}};
  if (random.chance(1, 3))
    steps.push_back({{"RESET"}, 0});
  else
    steps.insert(steps.end(), {{{"UNSUBSCRIBE", own}, 1}, {{"PUNSUBSCRIBE"}, 0}});
  steps.insert(steps.end(), {{{"PUBLISH", own, "1"}, 0}, {{"PUBSUB", "NUMSUB", own}, 0}});
  const std::unique_ptr<Connection> connection = caller_.pool.open(random);
  Value reply;
  for (const auto& [command, number] : steps) {
    reply = connection->call(s, std::array{command})[0];
    if (reply.is_unknown() || (reply.is_error() && !reply.text.contains("Can't execute"))) break;
    const Value& last = reply.items.empty() ? reply : reply.items.back();
    if (describe(last) != (command[0] == "RESET" ? "RESET" : std::to_string(number)))
      caller_.reject(call, command, reply);
  }
  caller_.end(call, reply);
}

void Channels::subscribe(Suspend s, uint64_t arrival, RandomStream& random) {
  const bool wants_events = random.chance(1, 3);
  const bool is_pattern = wants_events || random.chance(1, 2);
  const size_t messages_max = random.chance(1, 4) ? random.between(1, 20) : SIZE_MAX;
  Subscription& subscription = caller_.transcript().subscriptions.emplace_back(
      caller_.begin(kPrefix, arrival, false), is_pattern ? "" : draw_channel(random));
  // Also runs when the fiber is cancelled.
  const auto disconnect = [](Subscription* its) { its->is_connected = false; };
  const std::unique_ptr<Subscription, decltype(disconnect)> guard(&subscription);
  Command command{is_pattern ? "PSUBSCRIBE" : "SUBSCRIBE",
                  is_pattern ? kAllChannels : subscription.channel};
  std::string_view form = is_pattern ? "pmessage" : "message";
  if (subscription.channel == kShardChannel) {
    command[0] = "SSUBSCRIBE";
    form = "smessage";
  }
  Call& call = subscription.call;
  if (wants_events) {
    subscription.channel = kEvents;
    command[1] = random.chance(1, 2) ? "__keyevent@*" : fmt::format("__keyspace@*:{}*", kEvents);
    const std::array setting{command_of("CONFIG SET notify-keyspace-events KEg$x")};
    if (const Value reply = caller_.send(s, setting, random); reply.text != "OK") {
      caller_.end(call, reply);
      return;
    }
  }
  caller_.pool.open(random)->listen(s, command, [&](const Value& frame) {
    const std::vector<Value>& items = frame.items;
    if (frame.is_error()) return false;
    if (!call.is_done() && items.size() == 3 && items[0].text.ends_with("subscribe"))
      return caller_.end(call, frame);
    if (!call.is_done() || items.size() != (is_pattern ? 4 : 3) || items[0].text != form ||
        items[1].text != command[1]) {
      caller_.reject(call, command, frame);
      return false;
    }
    if (wants_events)
      add_notification(subscription, items[2].text, items[3].text);
    else
      subscription.received.emplace_back(items[items.size() - 2].text, items.back().text);
    return subscription.received.size() < messages_max;
  });
  if (!call.is_done()) caller_.end(call, Value::error("the subscription has failed"));
}

void Channels::publish(Suspend s, Connection& connection, uint64_t arrival, uint64_t publisher,
                       RandomStream& random) {
  std::deque<Message>& messages = caller_.transcript().messages;
  std::vector<Command> commands;
  std::vector<std::pair<Message*, size_t>> last_commands;
  for (uint64_t left = random.between(1, 4); left > 0; --left) {
    const std::string text = std::to_string(messages.size());
    Message& message =
        messages.emplace_back(caller_.begin(kPrefix, arrival), draw_channel(random), publisher);
    for (Command& command : draw_publish(message.channel, text, random))
      commands.push_back(std::move(command));
    last_commands.emplace_back(&message, commands.size() - 1);
  }
  const std::vector<Value> replies = connection.call(s, commands);
  for (const auto& [message, place] : last_commands) {
    const Value& reply = replies[place];
    if (reply.type == Value::Type::kMalformed)
      caller_.reject(message->call, commands[place], reply);
    const bool is_dropped = commands[place][0] == "DISCARD" || reply.type == Value::Type::kNil;
    caller_.end(message->call, is_dropped ? Value::error("the transaction was aborted") : reply);
  }
}

void Channels::settle(Suspend s, Issuer::Done done) {
  // A node takes about 5 s to disconnect a subscriber that has missed a message.
  constexpr Duration kTimeout = Duration::seconds(20), kPause = Duration::millis(250);
  Transcript& transcript = caller_.transcript();
  Call call = caller_.begin(kPrefix, kNoArrival, false);
  // A partition that stays unavailable sends no notifications.
  const bool has_all_partitions = caller_.read_healed(s, {"DBSIZE"}).has_value();
  const Clock& clock = s.fibers().clock();
  const Time deadline = clock.now() + kTimeout;
  const auto waits = [&](const Subscription& each) {
    return each.is_connected && first_missed(transcript, each) != nullptr;
  };
  while (clock.now() < deadline && std::ranges::any_of(transcript.subscriptions, waits))
    s.sleep_until(clock.now() + kPause);
  for (Subscription& each : transcript.subscriptions)
    each.has_settled = each.is_connected && (has_all_partitions || each.channel != kEvents);
  caller_.end(call, Value::nil(), std::move(done));
}

Judgement check_channels(const Transcript& transcript) {
  for (const Subscription& subscription : transcript.subscriptions)
    if (const std::optional<std::string> text = check_subscription(transcript, subscription))
      return violation(fmt::format("the subscriber of #{} {}", subscription.call.operation, *text));
  return {.checked = transcript.subscriptions.size()};
}

}  // namespace kahuna::sim::redis
