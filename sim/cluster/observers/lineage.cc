#include "sim/cluster/observers/lineage.h"

#include <fmt/core.h>

#include "kahuna/node/api/meta.h"

namespace kahuna::sim {
namespace {

std::string at_look(size_t node, const Lineage::Look& look, std::string_view text) {
  return fmt::format("node n{}, partition {}, index {}: {}", node + 1, look.range.id.value(),
                     look.index.value(), text);
}

}  // namespace

Lineage::Lineage(const std::vector<partition::Descriptor>& founded) {
  for (const partition::Descriptor& range : founded) {
    lives_[range.id].shapes[Index()] = {range};
    starts_[range.start] = range.id;
  }
}

void Lineage::found(const raft::Configuration& founders) {
  for (auto& [id, life] : lives_) life.members = founders;
}

void Lineage::configured(PartitionId id, Index index, raft::Configuration members) {
  Life& life = lives_.at(id);
  if (index <= life.applied) return;
  counts_.moves += id != node::kMetaPartition && members.voters != life.members.voters;
  life.members = std::move(members);
}

Lineage::Wrong Lineage::applied(size_t node, const Look& look) {
  if (Life& life = lives_.at(look.range.id); look.index > life.applied)
    if (const Wrong wrong = advance(life, look)) return at_look(node, look, *wrong);
  return holds(node, look);
}

Lineage::Wrong Lineage::advance(Life& life, const Look& look) {
  life.applied = look.index;
  if (look.frozen && look.is_active) return "the frozen partition writes, or has intents";
  const partition::Descriptor& before = life.range();
  if (look.range == before && look.frozen == life.frozen() && !look.range_change) return {};
  if (life.absorbed) return "the partition goes on after it was absorbed";
  if (look.range.start != before.start) return "the start has moved";
  if (look.range != before && look.range.generation <= before.generation)
    return "the generation has not risen";
  if (look.range_change) {
    if (Wrong wrong = look.range_change->is_split ? split(life, look) : absorb(life, look))
      return wrong;
  } else if (look.range.end != before.end) {
    return "the end has moved without a split or a merge";
  }
  life.shapes[look.index] = {look.range, look.frozen};
  return {};
}

Lineage::Wrong Lineage::split(const Life& parent, const Look& look) {
  const partition::Descriptor &before = parent.range(), &child = look.range_change->right;
  if (lives_.contains(child.id)) return fmt::format("the id {} is used twice", child.id.value());
  if (child.start != look.range.end || child.end != before.end || child.start == before.start ||
      !before.contains(child.start))
    return "parent and child do not tile the earlier range";
  if (child.generation <= before.generation) return "the child's generation has not risen";
  if (parent.members.joint()) return "the partition splits while its voters change";
  lives_[child.id] = {{{look.index, {child}}}, parent.members, look.index};
  starts_[child.start] = child.id;
  ++counts_.splits;
  return {};
}

Lineage::Wrong Lineage::absorb(const Life& left, const Look& look) {
  const auto neighbour = starts_.upper_bound(left.range().start);
  if (neighbour == starts_.end()) return "the last partition absorbs another";
  Life& right = lives_.at(neighbour->second);
  if (right.range() != look.range_change->right || look.range.end != right.range().end)
    return "the absorbed range is not that of the right neighbour";
  if (!right.frozen()) return "the absorbed neighbour is not frozen";
  if (look.range.generation <= right.range().generation)
    return "the generation is not above that of the absorbed neighbour";
  right.absorbed = true;
  starts_.erase(neighbour);
  ++counts_.merges;
  return {};
}

Lineage::Wrong Lineage::holds(size_t node, const Look& look) {
  const partition::Descriptor& range = look.range;
  const auto life = lives_.find(range.id);
  if (life == lives_.end() || look.index < life->second.base())
    return at_look(node, look, "no split has made this state");
  const Shape& shape = std::prev(life->second.shapes.upper_bound(look.index))->second;
  if (shape.range != range) return at_look(node, look, "other replicas had another range");
  if (shape.frozen != look.frozen)
    return at_look(node, look, "the replicas differ on whether the partition is frozen");

  auto& held = held_[node];
  const auto [own, is_new] = held.try_emplace(range.id, range);
  if (!is_new && own->second == range) return {};
  own->second = range;
  for (const auto& [id, other] : held)
    if (id != range.id && (other.contains(range.start) || range.contains(other.start)))
      return at_look(node, look,
                     fmt::format("the state overlaps that of partition {}", id.value()));
  return {};
}

Lineage::Wrong Lineage::begins_with(size_t node, PartitionId child, uint64_t digest) {
  std::optional<uint64_t>& first = lives_.at(child).first_digest;
  if (!first) first = digest;
  if (first == digest) return {};
  return fmt::format("node n{}: partition {} begins with another state than on other nodes",
                     node + 1, child.value());
}

Lineage::Wrong Lineage::vacated(size_t node, NodeId member, PartitionId id) {
  lost_state(node, id);
  const Life& its = life(id);
  // A frozen partition makes room when its merge is committed, before any replica applies it.
  if (its.frozen() || !its.members.votes({member, 1})) return {};
  return fmt::format("node n{} vacates partition {}, in which it votes", node + 1, id.value());
}

std::vector<PartitionId> Lineage::living() const {
  std::vector<PartitionId> ids;
  for (const auto& [id, life] : lives_)
    if (!life.absorbed) ids.push_back(id);
  return ids;
}

PartitionId Lineage::owner_of(const std::string& position) const {
  return std::prev(starts_.upper_bound(position))->second;
}

}  // namespace kahuna::sim
