#include "kahuna/gateway/redis/pubsub/publisher.h"

#include <utility>

#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"

namespace kahuna::gateway::redis {
namespace {

constexpr size_t kNoticeBytesMax = size_t{1} << 20;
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
  if (!std::exchange(is_sending_, true))
    cluster_.spawn("redis publish", [this](Suspend its) { drain(its); });
  own->done.wait(s);
  RETURN_IF_ERROR(own->outcome);
  return std::move(own->receivers);
}

void Publisher::drain(Suspend s) {
  const node::FrontendApi& service = cluster_.service;
  while (!waiting_.empty()) {
    if (last_.client == 0) last_ = cluster_.next_operation();
    ++last_.sequence;
    Packer notice = begin_notice();
    notice.number(service.view().self().value()).number(service.view().loop());
    notice.number(last_.client).number(last_.sequence);
    // The messages of a script may need several batches.
    Batch owners;
    for (const std::shared_ptr<Waiting>& each : waiting_) {
      if (notice.bytes.size() >= kNoticeBytesMax) break;
      for (size_t i = each->receivers.size();
           i < each->messages.size() && notice.bytes.size() < kNoticeBytesMax; ++i) {
        notice.text(each->messages[i].channel).text(each->messages[i].text);
        owners.push_back(each);
      }
    }
    std::vector<int64_t> receivers(owners.size());
    const Result<> sent = send(s, notice.bytes, receivers);
    for (size_t i = 0; i < owners.size(); ++i) {
      owners[i]->receivers.push_back(receivers[i]);
      if (!sent) owners[i]->outcome = sent;
      if (owners[i]->receivers.size() < owners[i]->messages.size()) continue;
      owners[i]->done.set();
      waiting_.pop_front();
    }
  }
  is_sending_ = false;
}

// PUB3.
Packer Publisher::begin_notice() const {
  const node::FrontendApi& service = cluster_.service;
  std::vector<NodeId> lagging;
  for (const auto& [node, member] : members_)
    if (member.unacknowledged != 0) lagging.push_back(node);
  if (lagging.empty() || service.view().level() < kGapNoticeLevel ||
      MUTANT(redis_message_passes_a_gap))
    return make_notice(Notice::kMessages);
  Packer notice = make_notice(Notice::kMessagesAfterGap);
  notice.number(lagging.size());
  for (const NodeId node : lagging) notice.number(node.value());
  return notice;
}

Result<> Publisher::send(Suspend s, const std::string& notice, std::vector<int64_t>& receivers) {
  std::vector<NodeId> awaited, missed;
  const uint64_t batch = last_.sequence;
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
  const std::vector<node::Response> responses = notices_.ask(s, awaited, notice);
  for (size_t i = 0; i < awaited.size(); ++i) {
    // Each loop with subscribers has given a number for each message.
    Unpacker in(responses[i].value);
    for (size_t next = 0; !in.is_at_end(); ++next)
      receivers[next % receivers.size()] += static_cast<int64_t>(in.number());
    if (responses[i].ok()) {
      members_[awaited[i]].unacknowledged = 0;
      continue;
    }
    members_[awaited[i]].is_failing = true;
    missed.push_back(awaited[i]);
  }
  for (const NodeId node : missed) RETURN_IF_ERROR(write_gap(s, node));
  return {};
}

Result<> Publisher::write_gap(Suspend s, NodeId node) {
  const Time now = cluster_.host.clock->now();
  if (now < members_[node].gap_until || MUTANT(redis_gap_is_not_written)) return {};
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
