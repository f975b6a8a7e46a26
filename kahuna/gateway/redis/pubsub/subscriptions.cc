#include "kahuna/gateway/redis/pubsub/subscriptions.h"

#include "kahuna/gateway/redis/protocol/text.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"

namespace kahuna::gateway::redis {
namespace {

constexpr Duration kGapInterval = Duration::millis(500), kGapRetry = Duration::millis(50);

Reply push_of(std::initializer_list<std::string_view> parts) {
  Reply push{.kind = Reply::Kind::kPush};
  for (const std::string_view part : parts) push.items.push_back(Reply::bulk(std::string(part)));
  return push;
}

// A delivery cannot yield, and a match can take the product of both lengths.
Result<bool> fits_in_time(std::string_view pattern, std::string_view channel) {
  constexpr Duration kMatchWorkMax = Duration::millis(20);
  Duration done;
  return fits(pattern, channel, [&](Duration work) -> Result<> {
    done += work;
    if (done <= kMatchWorkMax) return {};
    return fail(ErrorCode::kTooLarge, "the pattern takes too long to match");
  });
}

}  // namespace

Subscriptions::Subscriptions(Cluster& cluster, Notices& notices, Notices::Loops& loops)
    : cluster_(cluster), loops_(loops), events_(cluster, notices, loops, *this) {
  notices.on(Notice::kMessages, std::bind_front(&Subscriptions::on_messages, this, false), &loops);
  notices.on(Notice::kMessagesAfterGap, std::bind_front(&Subscriptions::on_messages, this, true),
             &loops);
  notices.on(Notice::kChannels, std::bind_front(&Subscriptions::on_channels, this), &loops);
}

Result<> Subscriptions::prepare(Suspend s, bool wants_events) {
  RETURN_IF_ERROR(cluster_.is_upgraded());
  const Time until = cluster_.deadline();
  ++preparing_;
  if (!std::exchange(is_monitoring_, true))
    cluster_.spawn("redis subscribers", [this](Suspend its) { monitor(its); });
  bool is_ready = true;
  do {
    is_ready = !wants_events || events_.begin(s, until);
    while (is_ready && !gap_) is_ready = changed_.wait(s, until);
  } while (is_ready && wants_events && !events_.is_watching());
  --preparing_;
  if (is_ready) return {};
  return fail(ErrorCode::kUnavailable, "this node may miss messages at the moment; try another");
}

void Subscriptions::monitor(Suspend s) {
  const uint64_t loop = uint64_t{1} << cluster_.service.view().loop();
  loops_ |= loop;
  while (is_wanted()) {
    const node::Response response = cluster_.call(
        s,
        {.command = {.kind = partition::kind_of(partition::RequestKind::Read),
                     .key = gap_key(cluster_.service.view().self()),
                     .body = make_body([](auto& builder) { return keys::CreateRead(builder); })}});
    const bool is_absent = response.ok() && response.answer == node::Answer::kNotFound;
    // A partition forgets a deleted key after a day.
    const bool is_same = response.revision == gap_ || response.revision == Revision();
    if (!is_absent || !is_same) disconnect_all();
    gap_ = is_absent ? std::optional(response.revision) : std::nullopt;
    changed_.all();
    events_.read_setting(s);
    s.sleep_until(cluster_.host.clock->now() + (gap_ ? kGapInterval : kGapRetry));
  }
  loops_ &= ~loop;
  is_monitoring_ = false;
  gap_.reset();
  last_batches_.clear();
}

void Subscriptions::disconnect_all() {
  for (const Table* table : {&channels_, &patterns_})
    for (const auto& [name, subscribers] : *table)
      for (const auto& [id, subscriber] : subscribers) {
        SOMETIMES(redis_subscriber_is_disconnected);
        subscriber->disconnect();
      }
}

void Subscriptions::add(uint64_t id, Subscriber& subscriber, std::string_view name,
                        bool is_pattern) {
  if (!(is_pattern ? subscriber.patterns : subscriber.channels).emplace(name).second) return;
  subscriber.name_bytes += name.size();
  (is_pattern ? patterns_ : channels_)[std::string(name)][id] = &subscriber;
  if (may_match_events(name, is_pattern)) ++events_.subscriptions;
}

void Subscriptions::remove(uint64_t id, Subscriber& subscriber, const std::string& name,
                           bool is_pattern) {
  if ((is_pattern ? subscriber.patterns : subscriber.channels).erase(name) == 0) return;
  subscriber.name_bytes -= name.size();
  Table& table = is_pattern ? patterns_ : channels_;
  const auto found = table.find(name);
  found->second.erase(id);
  if (found->second.empty()) table.erase(found);
  if (may_match_events(name, is_pattern)) --events_.subscriptions;
}

void Subscriptions::remove_all(uint64_t id, Subscriber& subscriber) {
  for (const bool is_pattern : {false, true})
    for (const Subscriber::Names& names = is_pattern ? subscriber.patterns : subscriber.channels;
         !names.empty();)
      remove(id, subscriber, std::string(*names.begin()), is_pattern);
}

int64_t Subscriptions::deliver(std::string_view channel, std::string_view text) {
  int64_t receivers = 0;
  const auto push = [&](const Table::mapped_type& subscribers, const Reply& message) {
    for (const auto& [id, subscriber] : subscribers) subscriber->push(message);
    receivers += std::ssize(subscribers);
  };
  if (const auto found = channels_.find(channel); found != channels_.end())
    push(found->second, push_of({"message", channel, text}));
  for (const auto& [pattern, subscribers] : patterns_) {
    const Result<bool> is_wanted = fits_in_time(pattern, channel);
    if (!is_wanted) {
      // These subscribers may miss the message.
      for (const auto& [id, subscriber] : subscribers) subscriber->disconnect();
    } else if (*is_wanted) {
      push(subscribers, push_of({"pmessage", pattern, channel, text}));
    }
  }
  return receivers;
}

void Subscriptions::on_messages(bool names_nodes, Unpacker& in, Packer& out) {
  bool is_named = false;
  for (size_t left = names_nodes ? in.count() : 0; left > 0; --left)
    is_named |= in.number() == cluster_.service.view().self().value();
  const std::pair sender{in.number(), in.number()};
  const OperationId batch{.client = in.number(), .sequence = in.number()};
  OperationId& last = last_batches_[sender];
  // PUB1. Its publisher has given up waiting for it, and has written the gap key.
  if (batch.client == last.client && batch.sequence <= last.sequence) return;
  if (batch.client == last.client ? batch.sequence > last.sequence + 1 : is_named) disconnect_all();
  last = batch;
  while (!in.is_at_end()) {
    const std::string_view channel = in.text();
    out.number(deliver(channel, in.text()));
  }
}

// The notice says whether it means patterns, and has patterns or names. The answer has each
// matching name with its subscribers.
void Subscriptions::on_channels(Unpacker& in, Packer& out) const {
  const Table& table = in.number() != 0 ? patterns_ : channels_;
  if (in.number() != 0) {
    const std::string_view pattern = in.text();
    for (const auto& [name, subscribers] : table)
      if (fits(pattern, name)) out.text(name).number(subscribers.size());
  }
  while (!in.is_at_end())
    if (const auto found = table.find(in.text()); found != table.end())
      out.text(found->first).number(found->second.size());
}

}  // namespace kahuna::gateway::redis
