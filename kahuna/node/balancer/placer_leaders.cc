// The placer's part in the policy for leaders (kahuna/placement/gathering.h).
#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include "kahuna/node/balancer/placer.h"
#include "kahuna/placement/gathering.h"
#include "runtime/probe.h"

namespace kahuna::node {

placement::View Placer::view() {
  placement::View cluster = census_.view(orders_, founding().partitions);
  cluster.meta_leader = parts_.identity->node();
  // A pause after meta's hand-over would end with its placer, so each placer begins with one.
  // The hand-over would also fail the open commands.
  if (now() < meta_moves_at_ || !commands_.empty()) cluster.partitions.front().paused = true;
  return cluster;
}

void Placer::revise_leaders(const placement::View& view) {
  if (!view.leaders.together) return;
  // A stopping node leaves the choice to meta's next leader, which prefers itself.
  const auto self = std::ranges::find(view.members, view.meta_leader, &placement::Member::id);
  if (self != view.members.end() && !self->takes_replicas &&
      parts_.shards.disk_health(self->id).rank() == 0)
    return;
  if (placement::is_strained(view)) strained_at_ = now();
  const bool is_calm = now() - strained_at_ >= policy_.pace * calm_paces_;
  const placement::Leaders next = placement::revise_leaders(view, policy_, is_calm);
  if (next == view.leaders) return;
  if (next.pressure != view.leaders.pressure && next.pressure == placement::Pressure::kNone) {
    regathered_at_ = now();
  } else if (next.pressure != view.leaders.pressure && regathered_at_) {
    // Clients that wait for their replies load spread leaders less, so the calm may have deceived.
    constexpr int64_t kCalmPacesMax = 32 * kRegatherPaces;
    const bool is_soon = now() - *regathered_at_ < policy_.pace * kRegatherPaces;
    calm_paces_ = is_soon ? std::min(2 * calm_paces_, kCalmPacesMax) : kRegatherPaces;
    regathered_at_.reset();
  }
  if (view.leaders.node && next.node != view.leaders.node) SOMETIMES(gathering_node_changes);
  if (next.pressure != placement::Pressure::kNone) SOMETIMES(leaders_spread_under_pressure);
  write_leaders(next, placement::describe_change(view, next));
}

void Placer::write_leaders(const placement::Leaders& leaders, std::string text) {
  Orders next = orders_;
  next.leaders = leaders;
  ledger_.write(next, [this, text = std::move(text)] {
    census_.on_new_leader_policy();
    meta_moves_at_ = now();
    log(text);
  });
}

Result<bool> Placer::advance_leaders(PendingCommand& pending) {
  const placement::AdminCommand& command = pending.command;
  const bool together = command.kind == placement::AdminCommand::Kind::kTogether;
  const std::string zone = command.names.empty() ? "" : command.names.front();
  if (orders_.leaders.together == together && orders_.leaders.zone == zone) {
    // The order to gather replaces the earlier moves of leaders by hand.
    Orders next = orders_;
    const auto is_of_leader = [](const auto& pin) { return pin.first.second == Pin::kLeader; };
    if (!together || std::erase_if(next.pins, is_of_leader) == 0) return true;
    pending.has_begun = true;
    ledger_.write(next);
    return false;
  }
  if (const std::set<std::string> zones = census_.zones(); !zone.empty() && !zones.contains(zone)) {
    if (awaits_reports()) return false;
    std::string known;
    for (const std::string& each : zones) known += (known.empty() ? "" : ", ") + each;
    return fail(ErrorCode::kInvalid,
                "no running member lies in the zone '" + zone + "'; " +
                    (zones.empty() ? "start the nodes with --zone" : "the zones are " + known));
  }
  placement::Leaders next = together ? orders_.leaders : placement::Leaders();
  next.together = together;
  next.zone = zone;
  pending.has_begun = true;
  write_leaders(next, std::string(together ? "leaders stay together" : "leaders are spread") +
                          (zone.empty() ? "" : " in the zone " + zone) +
                          ": an operator asked for it");
  return false;
}

}  // namespace kahuna::node
