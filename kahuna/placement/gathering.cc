#include "kahuna/placement/gathering.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <tuple>

#include "kahuna/placement/draft.h"

namespace kahuna::placement {
namespace {

// Such a store can still double before it is too large to move.
constexpr uint64_t kLargeStoreBytes = kMovedEphemeralBytesMax / 2;

const Member* member_in(const View& view, NodeId node) {
  const auto found = std::ranges::find(view.members, node, &Member::id);
  return found == view.members.end() ? nullptr : &*found;
}

// Spreading relieves only a member that leads several partitions.
Pressure pressure_in(const View& view) {
  if (view.members.size() < 2) return Pressure::kNone;
  std::map<NodeId, size_t> led, large_stores;
  for (const Partition& each : view.partitions) {
    if (each.is_meta()) continue;
    ++led[each.leader];
    if (each.ephemeral_bytes > kLargeStoreBytes) ++large_stores[each.leader];
  }
  Pressure pressure = Pressure::kNone;
  for (const Member& each : view.members) {
    if (led[each.id] < 2) continue;
    if (large_stores[each.id] >= 2 || each.load.ephemeral_bytes > each.load.ephemeral_bytes_max / 2)
      return Pressure::kEphemeralKeys;
    if (each.stays_busy) pressure = Pressure::kLoad;
  }
  return pressure;
}

// Without a fit member the present node stays on record.
NodeId choose_gathering_node(const View& view) {
  const std::string& zone = view.leaders.zone;
  const auto is_preferred = [&](const Member& each) {
    return !zone.empty() && each.zone == zone && !each.just_returned;
  };
  std::map<NodeId, size_t> replicas;
  Nodes meta_voters;
  for (const Partition& each : view.partitions) {
    if (each.is_meta()) {
      meta_voters = each.wanted;
      continue;
    }
    for (const NodeId node : each.wanted) ++replicas[node];
  }
  // With meta's leader as the choice, the placer need not restart.
  const auto rank = [&](const Member& each) {
    return std::tuple(is_preferred(each), !each.just_returned, replicas[each.id] > 0,
                      each.id == view.meta_leader, has(meta_voters, each.id), replicas[each.id],
                      each.id);
  };
  const Member* best = nullptr;
  for (const Member& each : view.members)
    if (may_lead(each) && (best == nullptr || rank(each) > rank(*best))) best = &each;
  if (best == nullptr) return view.leaders.node;
  const Member* present = member_in(view, view.leaders.node);
  const bool stays =
      present != nullptr && may_lead(*present) && (present->zone == zone || !is_preferred(*best));
  return stays ? present->id : best->id;
}

std::string cause_of_leaving(const Member& member) {
  if (member.drained) return " is drained";
  if (member.presence != Presence::kUp) return " is away";
  if (!member.takes_replicas) return " is stopping, or its disk is full or hung";
  return member.has_slow_disk ? " has a slow disk" : " is outside the preferred zone";
}

}  // namespace

bool is_strained(const View& view) {
  uint64_t busy_percent = 0, ephemeral_bytes = 0;
  for (const Member& each : view.members) {
    busy_percent += each.load.busy_percent;
    ephemeral_bytes += each.load.ephemeral_bytes;
  }
  const Member* gathering = member_in(view, view.leaders.node);
  const auto growing_stores = std::ranges::count_if(view.partitions, [](const Partition& each) {
    return each.ephemeral_bytes > kLargeStoreBytes / 2;
  });
  return busy_percent >= kCalmSumPercent || growing_stores >= 2 ||
         (gathering != nullptr && ephemeral_bytes > gathering->load.ephemeral_bytes_max / 4) ||
         pressure_in(view) != Pressure::kNone;
}

Leaders revise_leaders(const View& view, const Policy& policy, bool is_calm) {
  Leaders next{.together = view.leaders.together, .zone = view.leaders.zone};
  if (!next.together || !policy.balances) return next;
  next.node = choose_gathering_node(view);
  if (view.leaders.pressure == Pressure::kNone)
    next.pressure = pressure_in(view);
  else if (!is_calm)
    next.pressure = view.leaders.pressure;
  return next;
}

std::string name_of(Pressure pressure) {
  if (pressure == Pressure::kNone) return "";
  return pressure == Pressure::kLoad ? "load" : "ephemeral keys";
}

std::string describe_change(const View& view, const Leaders& next) {
  const Member* from = member_in(view, view.leaders.node);
  const Member* to = member_in(view, next.node);
  if (to == nullptr) return "no node gathers the leaders";
  std::string text = "leaders gather on " + to->name;
  if (next.pressure != Pressure::kNone)
    text =
        "leaders spread for " + name_of(next.pressure) + ", and the gathering node is " + to->name;
  if (from != nullptr && from != to) text += ": " + from->name + cause_of_leaving(*from);
  return text;
}

}  // namespace kahuna::placement
