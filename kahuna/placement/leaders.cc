// Moves leadership away from drained members, and from members that lead more than their share.
#include <functional>

#include "kahuna/placement/draft.h"

namespace kahuna::placement {
namespace {

using LeaderCounts = std::map<NodeId, size_t>;

// The other voter that `is_fit` and leads least; null: there is none.
const Member* next_leader(const Draft& draft, const Partition& partition, LeaderCounts& counts,
                          const auto& is_fit) {
  const Member* best = nullptr;
  for (const NodeId node : partition.wanted) {
    const Member* each = draft.member(node);
    if (node == partition.leader || !is_fit(*each)) continue;
    if (!best || counts[node] < counts[best->id]) best = each;
  }
  return best;
}

bool takes_leaders(const Member& member) {
  return is_open(member) && member.takes_leaders;
}

void count_hand_over(const Partition& partition, const Member& to, LeaderCounts& counts) {
  --counts[partition.leader];
  ++counts[to.id];
}

// Under pressure of ephemeral keys the largest stores leave first, while they still can.
std::vector<const Partition*> in_order_of_leaving(const View& view) {
  std::vector<const Partition*> partitions;
  for (const Partition& each : view.partitions)
    if (leader_matters(view, each)) partitions.push_back(&each);
  if (view.leaders.pressure == Pressure::kEphemeralKeys)
    std::ranges::stable_sort(partitions, std::greater(), &Partition::ephemeral_bytes);
  return partitions;
}

// Busy partitions are spread among themselves. The others then even out the numbers of all.
void spread_leaders(Draft& draft, bool of_busy) {
  const uint64_t limit = draft.policy.split_requests_per_second;
  const auto is_busy = [limit](const Partition& each) {
    return limit > 0 && each.requests_per_second > limit / 8;
  };
  // Partitions that were just gathered count as just elected, and must leave all the same.
  const bool is_prompt = draft.view.is_hurried || draft.view.leaders.pressure != Pressure::kNone;
  const std::vector<const Partition*> partitions = in_order_of_leaving(draft.view);
  LeaderCounts counts;
  for (const Partition* each : partitions) counts[each->leader] += !of_busy || is_busy(*each);
  for (const Partition* partition : partitions) {
    const Partition& each = *partition;
    if (is_busy(each) != of_busy || each.keeps_leader ||
        (is_prompt ? each.paused : each.just_elected) || !draft.is_free(each))
      continue;
    const Member* from = draft.member(each.leader);
    const Member* to = next_leader(draft, each, counts, [&](const Member& member) {
      return (is_prompt ? may_lead(member) && !member.just_returned : takes_leaders(member)) &&
             draft.has_room(each, member);
    });
    if (!from || !to) continue;
    const size_t more = counts[from->id], less = counts[to->id];
    if (more < less + 2 + less / 10) continue;
    if (draft.lead(each, *to,
                   from->name + " led " + std::to_string(more) + (of_busy ? " busy" : "") +
                       " partitions and " + to->name + " led " + std::to_string(less)))
      count_hand_over(each, *to, counts);
  }
}

}  // namespace

void drain_leaders(Draft& draft) {
  LeaderCounts counts;
  for (const Partition& each : draft.view.partitions) ++counts[each.leader];
  for (const Partition& each : draft.view.partitions) {
    const Member* from = draft.member(each.leader);
    if (!from || !from->drained || each.just_elected || !draft.is_free(each)) continue;
    const Member* to = next_leader(draft, each, counts, takes_leaders);
    if (to && draft.send({Step::Kind::kLead,
                          each.id,
                          {to->id},
                          "led by " + to->name + ": " + from->name + " is drained"}))
      count_hand_over(each, *to, counts);
  }
}

void balance_leaders(Draft& draft) {
  spread_leaders(draft, /*of_busy=*/true);
  if (!draft.has_in_place_steps()) spread_leaders(draft, /*of_busy=*/false);
}

}  // namespace kahuna::placement
