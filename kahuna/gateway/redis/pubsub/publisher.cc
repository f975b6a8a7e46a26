#include "kahuna/gateway/redis/pubsub/publisher.h"

#include <algorithm>
#include <utility>

#include "kahuna/gateway/redis/pubsub/channels.h"
#include "kahuna/txn/limits.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"

namespace kahuna::gateway::redis {
namespace {

constexpr size_t kNoticeBytesMax = size_t{1} << 20, kMessagePartBytes = size_t{512} << 10;
// A gap key lives twice as long as its writer relies on it.
constexpr Duration kGapRelied = Duration::millis(500);

}  // namespace

std::string gap_key(NodeId node) {
  return std::string(partition::kFrontendStatePrefix) + "gap:" + std::to_string(node.value());
}

Result<std::vector<int64_t>> Publisher::publish(Suspend s, std::vector<Message> messages) {
  const auto own = std::make_shared<Waiting>();
  own->messages = std::move(messages);
  waiting_.push_back(own);
  start_sending();
  own->done.wait(s);
  RETURN_IF_ERROR(own->outcome);
  return std::move(own->receivers);
}

void Publisher::start_sending() {
  if (!std::exchange(is_sending_, true))
    cluster_.spawn("redis publish", [this](Suspend its) { drain(its); });
}

void Publisher::drain(Suspend s) {
  if (waiting_.empty() && has_failing_member()) send_batch(s);  // PUB5
  while (!waiting_.empty()) {
    const Message& next = waiting_.front()->messages[waiting_.front()->receivers.size()];
    if (next.text.size() > kWholeMessageBytesMax)
      send_in_parts(s, next, kMessagePartBytes);
    else if (next.text.size() > 1 && FAULT_POINT(redis_short_message_has_parts))
      send_in_parts(s, next, next.text.size() / 2);
    else
      send_batch(s);
  }
  is_sending_ = false;
  if (has_failing_member()) next_empty_batch_.start_after(kGapRelied, [this] { start_sending(); });
}

bool Publisher::has_failing_member() const {
  return std::ranges::any_of(members_, [this](const auto& each) {
    return each.second.is_failing &&
           std::ranges::contains(cluster_.service.view().members(), each.first);
  });
}

void Publisher::send_batch(Suspend s) {
  Packer notice = begin_batch(Notice::kMessages);
  std::vector<int64_t> receivers;
  const auto adds = [&](const Message& message) {
    if (notice.bytes.size() >= kNoticeBytesMax || message.text.size() > kWholeMessageBytesMax)
      return false;
    notice.text(message.channel).text(message.text);
    receivers.push_back(0);
    return true;
  };
  // The messages of a script may need several batches.
  for (const std::shared_ptr<Waiting>& each : waiting_) {
    size_t next = each->receivers.size();
    while (next < each->messages.size() && adds(each->messages[next])) ++next;
    if (next < each->messages.size()) break;
  }
  const Result<> sent = send(s, notice.bytes, receivers);
  for (const int64_t count : receivers) finish_message(count, sent);
}

void Publisher::send_in_parts(Suspend s, const Message& message, size_t part_bytes) {
  std::vector<int64_t> receivers(1);
  Result<> sent;
  for (size_t at = 0; sent && at < message.text.size(); at += part_bytes) {
    Packer notice = begin_batch(Notice::kMessagePart);
    notice.number(message.text.size()).number(at);
    if (at == 0) notice.text(message.channel);
    notice.text(std::string_view(message.text).substr(at, part_bytes));
    // A node copies the whole message to its subscribers before it acknowledges the last part.
    const bool is_last = at + part_bytes >= message.text.size();
    sent = send(s, notice.bytes, receivers, txn::time_for(0, is_last ? message.text.size() : 0));
  }
  finish_message(receivers[0], sent);
}

void Publisher::finish_message(int64_t receivers, const Result<>& outcome) {
  Waiting& first = *waiting_.front();
  first.receivers.push_back(receivers);
  if (!outcome) first.outcome = outcome;
  if (first.receivers.size() < first.messages.size()) return;
  first.done.set();
  waiting_.pop_front();
}

Packer Publisher::begin_batch(Notice kind) {
  const node::NodeView& view = cluster_.service.view();
  std::vector<NodeId> lagging;  // PUB3
  for (const auto& [node, member] : members_)
    if (member.unacknowledged != 0) lagging.push_back(node);
  if (!lagging.empty()) {
    const std::vector<NodeId> members = view.members();
    std::erase_if(lagging, [&](NodeId node) { return std::ranges::count(members, node) == 0; });
  }
  if (kind == Notice::kMessages && !lagging.empty()) kind = Notice::kMessagesAfterGap;
  Packer notice = make_notice(kind);
  if (kind != Notice::kMessages) {
    notice.number(lagging.size());
    for (const NodeId node : lagging) notice.number(node.value());
  }
  if (last_.client == 0) last_ = cluster_.next_operation();
  notice.number(view.self().value()).number(view.loop());
  notice.number(last_.client).number(++last_.sequence);
  return notice;
}

Result<> Publisher::send(Suspend s, const std::string& notice, std::vector<int64_t>& receivers,
                         Duration extra_time) {
  std::vector<NodeId> awaited, missed;
  const uint64_t batch = last_.sequence;
  // A removed member misses this batch while it is disconnected, and may get the next one.
  for (auto& [node, member] : members_) member.unacknowledged = batch;
  for (const NodeId node : cluster_.service.view().members()) {
    Member& member = members_[node];
    member.unacknowledged = batch;
    (member.is_failing ? missed : awaited).push_back(node);
  }
  for (const NodeId node : missed)
    notices_.send(node, notice, kGapRelied,
                  lifetime_.guard([this, node, batch](const node::Response& response) {
                    if (!response.ok()) return;
                    Member& member = members_[node];
                    member.is_failing = false;
                    if (member.unacknowledged == batch) member.unacknowledged = 0;
                  }));
  const std::vector<node::Response> responses = notices_.ask(s, awaited, notice, extra_time);
  for (size_t i = 0; i < awaited.size(); ++i) {
    // Each loop with subscribers has given a number for each message.
    Unpacker in(responses[i].value);
    for (size_t next = 0; !receivers.empty() && !in.is_at_end(); ++next)
      receivers[next % receivers.size()] += static_cast<int64_t>(in.number());
    if (responses[i].ok()) {
      members_[awaited[i]].unacknowledged = 0;
      continue;
    }
    members_[awaited[i]].is_failing = true;
    missed.push_back(awaited[i]);
  }
  if (receivers.empty()) return {};  // an empty batch leaves no gap
  for (const NodeId node : missed) RETURN_IF_ERROR(write_gap(s, node));
  return {};
}

Result<> Publisher::write_gap(Suspend s, NodeId node) {
  const Time now = cluster_.host.clock->now();
  if (now < members_[node].gap_until) return {};
  SOMETIMES(redis_node_misses_messages);
  const std::string ttl =
      make_body([](auto& builder) { return keys::CreatePut(builder, 2 * kGapRelied.millis()); });
  const node::Response response =
      cluster_.call(s, {.command = {.kind = partition::kPut, .key = gap_key(node), .body = ttl}});
  if (!response.ok())
    return fail(ErrorCode::kUnknown,
                "the subscribers of a node may have missed the message: " + response.error.text);
  members_[node].gap_until = now + kGapRelied;
  return {};
}

}  // namespace kahuna::gateway::redis
