#include "kahuna/gateway/redis/pubsub/subscriptions.h"

#include <algorithm>

#include "kahuna/gateway/redis/protocol/text.h"
#include "kahuna/gateway/redis/pubsub/publisher.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"

namespace kahuna::gateway::redis {
namespace {

constexpr Duration kGapInterval = Duration::millis(500), kGapRetry = Duration::millis(50);
constexpr Duration kNextPartTimeout = Duration::seconds(10);

Reply push_of(const std::vector<std::string_view>& parts) {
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

Subscriptions::Subscriptions(Cluster& cluster, Notices& notices, Notices::Loops& loops,
                             EventSetting& setting)
    : cluster_(cluster), loops_(loops), events_(cluster, setting, *this) {
  notices.on(Notice::kMessages, std::bind_front(&Subscriptions::on_messages, this, false), &loops);
  notices.on(Notice::kMessagesAfterGap, std::bind_front(&Subscriptions::on_messages, this, true),
             &loops);
  notices.on(Notice::kMessagePart, std::bind_front(&Subscriptions::on_part, this), &loops);
  notices.on(Notice::kChannels, std::bind_front(&Subscriptions::on_channels, this), &loops);
}

Result<> Subscriptions::prepare(Suspend s, bool wants_events) {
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
  if (!gap_ && gap_error_) return fail(*gap_error_);
  return fail(ErrorCode::kUnavailable, "this node may miss messages at the moment; try another");
}

bool Subscriptions::is_wanted() const {
  return preparing_ > 0 ||
         std::ranges::any_of(tables_, [](const Table& each) { return !each.empty(); });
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
    gap_error_ = response.ok() ? std::nullopt : std::optional(response.error);
    gap_ = is_absent ? std::optional(response.revision) : std::nullopt;
    changed_.all();
    for (auto& [sender, source] : sources_)
      if (source.partial && source.partial->next_due < cluster_.host.clock->now())
        drop_partial(source);
    events_.read_setting(s);
    s.sleep_until(cluster_.host.clock->now() + (gap_ ? kGapInterval : kGapRetry));
  }
  loops_ &= ~loop;
  is_monitoring_ = false;
  gap_.reset();
  gap_error_.reset();
  sources_.clear();
}

void Subscriptions::disconnect_all() {
  for (const Table& each : tables_)
    for (const auto& [name, subscribers] : each)
      for (const auto& [id, subscriber] : subscribers) {
        SOMETIMES(redis_subscriber_is_disconnected);
        subscriber->disconnect();
      }
}

void Subscriptions::add(uint64_t id, Subscriber& subscriber, std::string_view name,
                        ChannelKind kind) {
  if (!subscriber.by_kind[std::to_underlying(kind)].emplace(name).second) return;
  ++subscriber.count;
  subscriber.name_bytes += name.size();
  table(kind, subscriber.is_of_sentinel)[std::string(name)][id] = &subscriber;
  if (!subscriber.is_of_sentinel && may_match_events(name, kind == ChannelKind::kPattern))
    ++events_.subscriptions;
}

void Subscriptions::remove(uint64_t id, Subscriber& subscriber, const std::string& name,
                           ChannelKind kind) {
  if (subscriber.by_kind[std::to_underlying(kind)].erase(name) == 0) return;
  --subscriber.count;
  subscriber.name_bytes -= name.size();
  Table& its = table(kind, subscriber.is_of_sentinel);
  const auto found = its.find(name);
  found->second.erase(id);
  if (found->second.empty()) its.erase(found);
  if (!subscriber.is_of_sentinel && may_match_events(name, kind == ChannelKind::kPattern))
    --events_.subscriptions;
}

void Subscriptions::remove_all(uint64_t id, Subscriber& subscriber) {
  for (const ChannelKind kind : kChannelKinds)
    while (!subscriber.names(kind).empty())
      remove(id, subscriber, std::string(*subscriber.names(kind).begin()), kind);
}

std::vector<Subscriptions::Receivers> Subscriptions::receivers_of(std::string_view channel) {
  std::vector<Receivers> receivers;
  add_receivers(channel, /*of_sentinel=*/false, receivers);
  if (channel == kSwitchChannel) add_receivers(channel, /*of_sentinel=*/true, receivers);
  return receivers;
}

void Subscriptions::add_receivers(std::string_view channel, bool of_sentinel,
                                  std::vector<Receivers>& receivers) {
  const bool is_shard = channel.starts_with(kShardPrefix);
  if (is_shard) channel.remove_prefix(kShardPrefix.size());
  const Table& exact = table(is_shard ? ChannelKind::kShard : ChannelKind::kPlain, of_sentinel);
  if (const auto found = exact.find(channel); found != exact.end())
    receivers.push_back({found->second, {is_shard ? "smessage" : "message", channel}});
  if (is_shard) return;
  for (const auto& [pattern, subscribers] : table(ChannelKind::kPattern, of_sentinel)) {
    const Result<bool> is_wanted = fits_in_time(pattern, channel);
    if (!is_wanted) {
      // These subscribers may miss the message.
      for (const auto& [id, subscriber] : subscribers) subscriber->disconnect();
    } else if (*is_wanted) {
      receivers.push_back({subscribers, {"pmessage", pattern, channel}});
    }
  }
}

int64_t Subscriptions::deliver(std::string_view channel, std::string_view text) {
  int64_t count = 0;
  for (Receivers& each : receivers_of(channel)) {
    each.items.push_back(text);
    const Reply message = push_of(each.items);
    for (const auto& [id, subscriber] : each.subscribers) subscriber->push(message);
    count += std::ssize(each.subscribers);
  }
  return count;
}

Subscriptions::Source* Subscriptions::begin_batch(bool names_nodes, Unpacker& in) {
  bool is_named = false;
  for (size_t left = names_nodes ? in.count() : 0; left > 0; --left)
    is_named |= in.number() == cluster_.service.view().self().value();
  const std::pair sender{in.number(), in.number()};
  const OperationId batch{.client = in.number(), .sequence = in.number()};
  Source& source = sources_[sender];
  OperationId& last = source.last_batch;
  // PUB1. Its publisher has given up waiting for it, and has written the gap key.
  if (batch.client == last.client && batch.sequence <= last.sequence) return nullptr;
  if (batch.client == last.client ? batch.sequence > last.sequence + 1 : is_named) disconnect_all();
  if (batch.client != last.client || batch.sequence != last.sequence + 1) drop_partial(source);
  last = batch;
  return &source;
}

void Subscriptions::on_messages(bool names_nodes, Unpacker& in, Packer& out) {
  if (!begin_batch(names_nodes, in)) return;
  while (!in.is_at_end()) {
    const std::string_view channel = in.text();
    out.number(deliver(channel, in.text()));
  }
}

// The message's size, the part's offset, the channel if that is 0, and the part.
void Subscriptions::on_part(Unpacker& in, Packer& out) {
  Source* source = begin_batch(/*names_nodes=*/true, in);
  if (!source) return;
  std::optional<PartialMessage>& partial = source->partial;
  const size_t size = in.number();
  if (in.number() == 0) {
    const std::string_view channel = in.text();
    drop_partial(*source);  // its publisher has given up
    if (receivers_of(channel).empty()) return;
    const auto account =
        make_counted<MemoryAccount>(cluster_.service.budget(), MemoryAccount::Kind::kSignedIn);
    partial.emplace(
        PartialMessage{.charge = MemoryCharge(account), .channel = std::string(channel)});
    if (!partial->charge.take(size)) return drop_partial(*source);
    partial->text.reserve(size);
  }
  if (!partial) return;  // its subscribers have come after the message
  partial->text += in.text();
  partial->next_due = cluster_.host.clock->now() + kNextPartTimeout;
  if (partial->text.size() < size) return;
  out.number(deliver(partial->channel, partial->text));
  partial.reset();
}

void Subscriptions::drop_partial(Source& source) {
  if (!source.partial) return;
  for (const Receivers& each : receivers_of(source.partial->channel))
    for (const auto& [id, subscriber] : each.subscribers) subscriber->disconnect();
  source.partial.reset();
}

// The notice has a ChannelKind, and a pattern or names. The answer has each
// matching name with its subscribers.
void Subscriptions::on_channels(Unpacker& in, Packer& out) const {
  const Table& table = tables_[in.number() % std::size(kChannelKinds)];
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
