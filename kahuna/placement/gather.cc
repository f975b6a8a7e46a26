// Moves leadership to the gathering node, and to as few other members as the replicas allow.
#include <algorithm>
#include <cstddef>
#include <map>
#include <tuple>
#include <vector>

#include "kahuna/placement/draft.h"

namespace kahuna::placement {
namespace {

using Uncovered = std::vector<const Partition*>;

bool may_change_leader(const Draft& draft, const Partition& partition) {
  return !partition.keeps_leader && !partition.paused && draft.is_free(partition);
}

// The next member of a greedy cover; null: no fit member holds any of these partitions.
const Member* widest_holder(const View& view, const Uncovered& partitions) {
  std::map<NodeId, size_t> held;
  for (const Partition* each : partitions)
    for (const NodeId node : each->wanted) ++held[node];
  const auto rank = [&](const Member& each) {
    return std::tuple(!view.leaders.zone.empty() && each.zone == view.leaders.zone, held[each.id],
                      each.id);
  };
  const Member* best = nullptr;
  for (const Member& each : view.members)
    if (may_lead(each) && !each.just_returned && held[each.id] > 0 &&
        (best == nullptr || rank(each) > rank(*best)))
      best = &each;
  return best;
}

// Hands the member all partitions of `uncovered` that it holds, and takes them off that list.
void gather_at(Draft& draft, const Member& to, Uncovered& uncovered) {
  const char* cause = to.id == draft.view.leaders.node ? "leaders stay together"
                                                       : "the gathering node has no replica";
  const auto is_held = [&](const Partition* each) { return has(each->wanted, to.id); };
  for (const Partition* each : uncovered)
    if (is_held(each) && each->leader != to.id && leader_matters(draft.view, *each) &&
        may_change_leader(draft, *each) && !draft.in_repair.contains(each->id) &&
        draft.has_room(*each, to))
      draft.lead(*each, to, cause);
  std::erase_if(uncovered, is_held);
}

// A leader sends one large copy at a time (PL2). So each idle member takes one of the partitions
// that wait for repair, and the copies run in parallel.
void share_copies(Draft& draft) {
  const auto needs_copy = [&](const Partition& each) {
    return !each.is_meta() && each.bytes > kLightBytes &&
           (each.moving || draft.in_repair.contains(each.id));
  };
  std::map<NodeId, size_t> copies;
  for (const Partition& each : draft.view.partitions)
    if (needs_copy(each)) ++copies[each.leader];
  for (const Partition& each : draft.view.partitions) {
    if (!needs_copy(each) || copies[each.leader] < 2 || !may_change_leader(draft, each)) continue;
    const auto to = std::ranges::find_if(draft.view.members, [&](const Member& member) {
      return has(each.wanted, member.id) && copies[member.id] == 0 && may_lead(member) &&
             !member.just_returned && draft.has_room(each, member);
    });
    if (to == draft.view.members.end() || !draft.lead(each, *to, "it can send a copy sooner"))
      continue;
    --copies[each.leader];
    ++copies[to->id];
  }
}

// The placer ends with this hand-over, so it comes after the others.
void gather_meta(Draft& draft, const Partition& meta, const Member& to) {
  const Member* from = draft.member(meta.leader);
  const bool must_leave = from != nullptr && from->drained;
  if (meta.leader != to.id && has(meta.wanted, to.id) && may_change_leader(draft, meta) &&
      (must_leave || !draft.has_in_place_steps()) && draft.has_room(meta, to))
    draft.lead(meta, to, "leaders stay together");
}

}  // namespace

void gather_leaders(Draft& draft) {
  share_copies(draft);
  const Member* gathering = draft.member(draft.view.leaders.node);
  if (gathering == nullptr || !may_lead(*gathering)) return;
  Uncovered uncovered;
  for (const Partition& each : draft.view.partitions)
    if (!each.is_meta()) uncovered.push_back(&each);
  for (const Member* to = gathering; to != nullptr; to = widest_holder(draft.view, uncovered))
    gather_at(draft, *to, uncovered);
  const auto meta = std::ranges::find_if(draft.view.partitions, &Partition::is_meta);
  if (meta != draft.view.partitions.end()) gather_meta(draft, *meta, *gathering);
}

}  // namespace kahuna::placement
