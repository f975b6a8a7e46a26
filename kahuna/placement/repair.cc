// Gives each partition the replicas that its factor requires, on fit members, spread over zones.
#include <tuple>

#include "kahuna/placement/draft.h"

namespace kahuna::placement {
namespace {

// From the best place for a replica to the worst. A worse one is used only for want of a better one.
enum class Fitness : uint8_t { kFit, kDrained, kLost, kUnreached, kNone };

Fitness fitness(const Member& member, const Partition& partition) {
  if (has(partition.voters, member.id)) {
    if (member.presence == Presence::kLost) return Fitness::kLost;
    return member.drained ? Fitness::kDrained : Fitness::kFit;
  }
  if (is_open(member)) return Fitness::kFit;
  if (!has(partition.wanted, member.id)) return Fitness::kNone;
  return member.presence == Presence::kAway && !member.drained ? Fitness::kFit
                                                               : Fitness::kUnreached;
}

size_t replicas_for(const Partition& partition, size_t members, size_t undrained) {
  if (partition.factor == 0)
    return std::min(members, std::clamp(undrained, kDrainFloor, kFactorMax));
  if (!partition.is_meta()) return std::min(members, partition.factor);
  return std::min({members, kMetaVotersMax, std::max(undrained, partition.factor)});
}

bool is_endangered(const Draft& draft, const Partition& partition) {
  return partition.wanted.size() < partition.factor ||
         std::ranges::any_of(
             partition.wanted,
             [&](NodeId node) { return draft.member(node)->presence == Presence::kLost; });
}

Nodes choose_members(const Draft& draft, const Partition& partition, size_t count) {
  const auto is_fine = [&](NodeId node) {
    const Member& its = *draft.member(node);
    return fitness(its, partition) == Fitness::kFit && draft.zone_mates(its, partition.wanted) == 0;
  };
  if (partition.wanted.size() == count && std::ranges::all_of(partition.wanted, is_fine))
    return partition.wanted;
  // Such a copy does not wait for the emptiest member.
  const bool is_urgent = partition.moving || is_endangered(draft, partition);
  Nodes chosen;
  const auto rank = [&](const Member& each) {
    return std::tuple(has(chosen, each.id) ? Fitness::kNone : fitness(each, partition),
                      partition.keeps_replicas ? 0 : draft.zone_mates(each, chosen),
                      !has(partition.wanted, each.id), each.presence,
                      !has(partition.voters, each.id),
                      partition.is_meta() && each.id != partition.leader,
                      is_urgent && !draft.may_copy(partition, each.id), draft.load(each.id));
  };
  while (chosen.size() < count) {
    const Member& best = *std::ranges::min_element(draft.view.members, {}, rank);
    if (std::get<Fitness>(rank(best)) == Fitness::kNone) break;
    chosen.push_back(best.id);
  }
  std::ranges::sort(chosen);
  return chosen;
}

std::string cause_of_repair(const Draft& draft, const Partition& partition, const Nodes& nodes) {
  for (const NodeId node : partition.wanted) {
    if (has(nodes, node)) continue;
    const Member& leaver = *draft.member(node);
    if (leaver.drained) return leaver.name + " is drained";
    if (leaver.presence >= Presence::kDown) return leaver.name + " is down";
    if (nodes.size() == partition.wanted.size() && fitness(leaver, partition) != Fitness::kFit)
      return leaver.name + " takes no replicas";
  }
  if (nodes == partition.wanted && !partition.recorded.empty()) return "a member was removed";
  if (nodes != partition.wanted && nodes.size() == partition.wanted.size())
    return "its replicas shared a zone";
  if (partition.is_meta()) return "meta has " + std::to_string(nodes.size()) + " voters";
  return "the replication factor is " +
         (partition.factor ? std::to_string(partition.factor) : "all");
}

// False: the partition needs no step.
bool repair_partition(Draft& draft, const Partition& partition, size_t undrained) {
  const std::vector<Member>& members = draft.view.members;
  const bool suits_all =
      partition.factor == 0 || (partition.is_meta() && members.size() <= kMetaVotersMax);
  if (suits_all && undrained == members.size()) {
    if (partition.recorded.empty()) return false;
    Nodes all;
    for (const Member& each : members) all.push_back(each.id);
    std::ranges::sort(all);
    draft.place(partition, all, "placed on all members: none is drained or spare", /*on_all=*/true);
    return true;
  }
  const Nodes nodes =
      choose_members(draft, partition, replicas_for(partition, members.size(), undrained));
  if (nodes == partition.recorded || nodes.empty()) return false;
  // The record keeps the place of a removed member, so that the next member stands in at once.
  if (nodes == partition.wanted && nodes.size() < partition.recorded.size()) return false;
  draft.place(partition, nodes,
              "placed on " + draft.names(nodes) + ": " + cause_of_repair(draft, partition, nodes));
  return true;
}

}  // namespace

bool repair(Draft& draft) {
  const auto undrained = size_t(std::ranges::count(draft.view.members, false, &Member::drained));
  for (const bool endangered : {true, false})
    for (const Partition& each : draft.view.partitions)
      if (each.leader && is_endangered(draft, each) == endangered &&
          repair_partition(draft, each, undrained))
        draft.in_repair.insert(each.id);
  return draft.in_repair.empty();
}

}  // namespace kahuna::placement
