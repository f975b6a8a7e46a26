// Ends forwarded requests that wait in vain (S10 of service.h). Their senders repeat them with the
// same operation id.

#include <algorithm>

#include "kahuna/node/routing/service.h"
#include "runtime/probe.h"

namespace kahuna::node {

codec::Silence& Service::silence_of(NodeId node) {
  if (const auto found = silences_.find(node); found != silences_.end()) return found->second;
  const auto is_awaited = [this, node] {
    return std::ranges::any_of(
        pending_.tokens(), [&](Token token) { return pending_.find(token)->forwarded_to == node; });
  };
  codec::Silence::Hooks hooks{.is_awaited = is_awaited,
                              .ping = [this, node] { ping(node); },
                              .on_silent = [this, node] { on_silent(node); }};
  return silences_.try_emplace(node, *host_.clock, std::move(hooks)).first->second;
}

bool Service::is_silent(NodeId node) const {
  const auto found = silences_.find(node);
  return found != silences_.end() && found->second.is_silent();
}

// The ping reads a notice that does not exist. It takes the path of the requests, also through the
// main loop or a relay, and every release answers it.
void Service::ping(NodeId node) {
  constexpr Duration kPingExpiry = Duration::seconds(5);
  Request request{.command = {.kind = kFrontendRequest, .key = "ping"},
                  .timeout = kPingExpiry,
                  .forwarded = true};
  send_via(node, std::move(request), [this, node](Response&& response) {
    // After an error the check starts over, and a broken connection ends its requests by itself.
    response.ok() ? silence_of(node).on_pong() : silence_of(node).on_heard();
  });
}

// Quiescent partitions elect together, and not one after the other as requests reach them.
void Service::on_silent(NodeId node) {
  SOMETIMES(forwarded_requests_meet_silence);
  constexpr Duration kPausePerPartition = Duration::millis(2);  // bounds the cost of false alarms
  if (host_.clock->now() >= next_wake_) {
    next_wake_ = host_.clock->now();
    for (const partition::Descriptor& each : *view_.map()) {
      if (partitions_.leader_of(each.id) != node) continue;
      partitions_.wake(each.id);
      next_wake_ = next_wake_ + kPausePerPartition;
    }
  }
  on_leaders();
}

std::vector<NodeId> Service::possible_leaders(PartitionId partition, bool widely) const {
  if (!links_.possible_leaders) return {};
  std::vector<NodeId> nodes = links_.possible_leaders(partition, widely);
  const auto silent = [this](NodeId node) { return is_silent(node); };
  if (!std::ranges::all_of(nodes, silent)) std::erase_if(nodes, silent);
  return nodes;
}

bool Service::waits_in_vain(const Pending& pending) const {
  if (!pending.forwarded_to) return false;
  const bool silent = is_silent(pending.forwarded_to);
  // The senders of these two kinds turn to another node.
  if (!pending.to_leader)
    return silent && (pending.kind == kWatchRequest || pending.kind == kTimestampRequest);
  // A former leader that still answers reports the outcome itself.
  if (!silent && !(pending.handler && pending.handler->ends_with_leader)) return false;
  if (const NodeId leader = partitions_.leader_of(pending.partition))
    return leader != pending.forwarded_to;
  const NodeId hint = hints_.confirmed(pending.partition);
  if (hint && hint != pending.forwarded_to) return true;
  // Without a replica here, only another replica can name the next leader.
  return silent && std::ranges::any_of(possible_leaders(pending.partition, /*widely=*/false),
                                       [this](NodeId node) { return !is_silent(node); });
}

void Service::stop_waiting(Token token) {
  SOMETIMES(request_waits_at_a_former_leader);
  const Pending& pending = *pending_.find(token);
  const bool is_in_doubt =
      pending.writes ||
      (pending.handler && pending.handler->ends_with_leader && !is_silent(pending.forwarded_to));
  finish(token, {.error = {is_in_doubt ? ErrorCode::kUnknown : ErrorCode::kUnavailable,
                           "the partition's leader has changed, or does not answer"},
                 .route = route_of(pending.partition)});
}

void Service::on_leaders() {
  for (const Token token : pending_.tokens())
    if (const Pending* pending = pending_.find(token); pending && waits_in_vain(*pending))
      stop_waiting(token);
}

void Service::on_node_down(NodeId node) {
  for (const Token token : pending_.tokens()) {
    const Pending* pending = pending_.find(token);
    if (!pending || pending->forwarded_to != node) continue;
    SOMETIMES(peer_lost_with_requests_forwarded);
    finish(token, {.error = {pending->writes ? ErrorCode::kUnknown : ErrorCode::kUnavailable,
                             "the connection to the partition's leader broke before it answered"}});
  }
}

}  // namespace kahuna::node
