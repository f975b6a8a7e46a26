// Moves leadership away from drained members, and from members that lead more than their share.
#include "kahuna/placement/draft.h"

namespace kahuna::placement {
namespace {

using LeaderCounts = std::map<NodeId, size_t>;

// Beyond so many partitions per member only those in use count, so that thousands of quiet groups stay quiet.
constexpr size_t kFewPerMember = 128;

// The other voter that may lead and leads least; null: there is none.
const Member* next_leader(const Draft& draft, const Partition& partition, LeaderCounts& counts) {
  const Member* best = nullptr;
  for (const NodeId node : partition.wanted) {
    const Member* each = draft.member(node);
    if (node == partition.leader || !is_open(*each) || !each->takes_leaders) continue;
    if (!best || counts[node] < counts[best->id]) best = each;
  }
  return best;
}

void hand_over(Draft& draft, const Partition& partition, const Member& to, const std::string& cause,
               LeaderCounts& counts) {
  if (!draft.send({Step::Kind::kLead, partition.id, {to.id}, "led by " + to.name + ": " + cause}))
    return;
  --counts[partition.leader];
  ++counts[to.id];
}

// Busy partitions are spread among themselves. The others then even out the numbers of all.
void spread_leaders(Draft& draft, bool of_busy) {
  const uint64_t limit = draft.policy.split_requests_per_second;
  const auto is_busy = [limit](const Partition& each) {
    return limit > 0 && each.requests_per_second > limit / 8;
  };
  const bool are_few = draft.view.partitions.size() <= kFewPerMember * draft.view.members.size();
  const auto matters = [are_few](const Partition& each) {
    return !each.is_meta() && (are_few || each.requests_per_second > 0);
  };
  LeaderCounts counts;
  for (const Partition& each : draft.view.partitions)
    counts[each.leader] += matters(each) && (!of_busy || is_busy(each));
  for (const Partition& each : draft.view.partitions) {
    if (!matters(each) || is_busy(each) != of_busy || each.keeps_leader || each.just_elected ||
        !draft.is_free(each))
      continue;
    const Member* from = draft.member(each.leader);
    const Member* to = next_leader(draft, each, counts);
    if (!from || !to) continue;
    const size_t more = counts[from->id], less = counts[to->id];
    if (more < less + 2 + less / 10) continue;
    hand_over(draft, each, *to,
              from->name + " led " + std::to_string(more) + (of_busy ? " busy" : "") +
                  " partitions and " + to->name + " led " + std::to_string(less),
              counts);
  }
}

}  // namespace

void drain_leaders(Draft& draft) {
  LeaderCounts counts;
  for (const Partition& each : draft.view.partitions) ++counts[each.leader];
  for (const Partition& each : draft.view.partitions) {
    const Member* from = draft.member(each.leader);
    if (!from || !from->drained || each.just_elected || !draft.is_free(each)) continue;
    if (const Member* to = next_leader(draft, each, counts))
      hand_over(draft, each, *to, from->name + " is drained", counts);
  }
}

void balance_leaders(Draft& draft) {
  spread_leaders(draft, /*of_busy=*/true);
  if (!draft.has_in_place_steps()) spread_leaders(draft, /*of_busy=*/false);
}

}  // namespace kahuna::placement
