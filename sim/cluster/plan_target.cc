#include "sim/cluster/plan_target.h"

#include <fmt/core.h>

namespace kahuna::sim {

bool PlanTarget::move_leader(RandomStream& dice, std::string& text) {
  const std::vector<PartitionId> living = lineage_.living();
  const PartitionId id = living[dice.below(living.size())];
  const size_t to = dice.below(nodes_.size());
  if (!nodes_.move_leader(id, to)) return false;
  text = fmt::format("partition {} to {}", id.value(), nodes_[to].name);
  return true;
}

bool PlanTarget::replace_member(RandomStream& dice, std::string& text) {
  const size_t node = dice.below(nodes_.size());
  bool dead = dice.chance(1, 3);
  if (run_.is_calm() || run_.violation() || nodes_.size() < 3 || disks_.was_chosen() ||
      members_.has_moved())
    return false;
  for (const size_t each : nodes_.all()) {
    if (members_[each].vacant) continue;
    if (members_[each].leaving || disks_[each].lost || nodes_[each].frozen || !nodes_[each].id ||
        !members_[each].added || members_[each].rises ||
        (members_[each].joins && !nodes_.is_ready(each)))
      return false;
  }
  text = nodes_[node].name;
  if (members_[node].vacant) {
    text += ", joins";
    members_.add_member(node);
    return true;
  }
  if (members_[node].learns && dice.chance(1, 2)) {
    text += ", is promoted";
    members_.promote_member(node);
    return true;
  }
  if (!members_[node].learns && members_.voters() < 3) return false;
  // A group may have so few voters at present that it cannot spare one.
  dead = dead && inspector_.can_spare_a_node() && inspector_.members_settled();
  if (dead) text += ", which is dead";
  if (options_.vacancies > 0 && dice.chance(1, 2)) {
    text += ", permanently";
    members_.comes_next(node, Coming::kNobody);
  }
  members_.remove_member(node, dead);
  return true;
}

bool PlanTarget::reshape(RandomStream& dice, std::string& text) {
  if (!options_.repartitions.on) return false;
  const size_t node = dice.below(nodes_.size());
  text = draw_command(dice);
  return nodes_.send_command(node, text);
}

std::string PlanTarget::draw_command(RandomStream& dice) const {
  constexpr size_t kChildrenMax = 12;  // beyond them, merges replace splits
  const std::vector<PartitionId> living = lineage_.living();
  const uint64_t id = living[dice.between(1, living.size() - 1)].value();
  const size_t fewest = options_.repartitions.thin ? 1 : Inspector::kSafeVoters;
  const size_t factor =
      dice.chance(2, 3) ? dice.between(fewest, Inspector::kSafeVoters) : dice.between(fewest, 5);
  std::vector<std::string> names;
  for (const size_t node : nodes_.all())
    if (!members_[node].vacant) names.push_back(nodes_[node].name);
  for (size_t i = names.size(); i-- > 1;) std::swap(names[i], names[dice.below(i + 1)]);

  const uint64_t percent = dice.below(100);
  const bool has_room = living.size() <= options_.groups + kChildrenMax;
  if (percent < 28 && has_room) return "split " + clients_.draw_busy_key(dice);
  if (percent < 35 && has_room) return fmt::format("halve {}", id);
  if (percent < 68) return fmt::format("merge {}", id);
  if (percent < 71) return "drain " + names.front();
  if (percent < 78) return "undrain " + names.front();
  if (percent < 81) return fmt::format("replicas {}", dice.chance(1, 4) ? 0 : factor);
  if (percent < 85 || names.size() < fewest)
    return fmt::format("replicas {} {}", dice.chance(1, 4) ? 0 : factor, id);
  std::string move = fmt::format("move {} {}", id, names.front());
  for (size_t i = 1; i < std::min(factor, names.size()); ++i) move += "," + names[i];
  return move;
}

}  // namespace kahuna::sim
