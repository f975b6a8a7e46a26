// Admin commands for splits, merges and moves, and the crashes that aim at their steps.
#include <fmt/core.h>

#include <algorithm>

#include "kahuna/partition/format/position.h"
#include "runtime/probe.h"
#include "sim/cluster/cluster.h"
#include "sim/workloads/family.h"

namespace kahuna::sim {
namespace {

constexpr size_t kChildrenMax = 12;  // beyond them, merges replace splits
constexpr size_t kSafeVoters = 3;    // a group of so many can lose one

}  // namespace

bool Cluster::send_command(size_t node, const std::string& text) {
  const Slot& slot = slots_[node];
  if (!slot.node || !slot.node->booted() || world_.paused(slot.handle)) return false;
  world_.in_turn(slot.handle, [&] { slot.node->wish(text); });
  return true;
}

bool Cluster::reshape(RandomStream& dice, std::string& text) {
  if (!reshapes()) return false;
  const size_t node = dice.below(slots_.size());
  text = draw_wish(dice);
  return send_command(node, text);
}

std::string Cluster::draw_wish(RandomStream& dice) const {
  const std::vector<PartitionId> living = lineage_.living();
  const uint64_t id = living[dice.between(1, living.size() - 1)].value();
  const size_t fewest = options_.reshapes.thin ? 1 : kSafeVoters;
  const size_t factor =
      dice.chance(2, 3) ? dice.between(fewest, kSafeVoters) : dice.between(fewest, 5);
  std::vector<std::string> names;
  for (const Slot& slot : slots_)
    if (!slot.vacant) names.push_back(slot.name);
  for (size_t i = names.size(); i-- > 1;) std::swap(names[i], names[dice.below(i + 1)]);

  const uint64_t percent = dice.below(100);
  const bool has_room = living.size() <= options_.groups + kChildrenMax;
  if (percent < 28 && has_room) return "split " + draw_busy_key(dice);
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

std::string Cluster::draw_busy_key(RandomStream& dice) const {
  constexpr size_t kRecent = 30;
  const History& history = workload_.history;
  const size_t count = history.operations().size();
  std::string key = workload_.workload.key(dice.below(workload_.workload.keys));
  if (count == 0) return key;
  const Operation& op = history.operations()[count - 1 - dice.below(std::min(count, kRecent))];
  if (!op.is_transaction())
    key = history.text(op.key);
  else if (const auto& steps = history.transactions()[op.transaction]; !steps.empty())
    key = history.text(steps[dice.below(steps.size())].key);
  const std::string_view family = op.family ? op.family->name() : "";
  if (family == "locks") return std::string(partition::kLockPrefix) + key;
  if (family == "sequences") return std::string(partition::kSequencePrefix) + key;
  return dice.chance(1, 4) ? std::string(partition::space_of(key)) + "/" : key;
}

bool Cluster::can_spare_a_node() const {
  if (has_garbled_log()) return false;
  if (!reshapes()) return true;
  const auto is_safe = [](const raft::Configuration& members) {
    return members.voters.size() >= kSafeVoters &&
           (members.outgoing.empty() || members.outgoing.size() >= kSafeVoters);
  };
  if (options_.reshapes.thin) return false;
  return std::ranges::all_of(lineage_.living(), [&](PartitionId id) {
    // A configuration is in force from when it is in a log, before it is applied.
    for (size_t node = 0; node < slots_.size(); ++node)
      if (const raft::Replica* its = replica(node, id);
          its && !its->settled() && !is_safe(its->configuration()))
        return false;
    return is_safe(lineage_.life(id).members);
  });
}

void Cluster::on_moment(size_t node, Moment moment) {
  ++slots_[node].moments[moment];
  if (calm_ || crashes_reshaping_ == 0 || !reshaping_.chance(1, 10)) return;
  --crashes_reshaping_;
  const CrashKind kind = reshaping_.chance(2, 3) ? CrashKind::kPower : CrashKind::kProcess;
  const Duration wait = Duration::micros(int64_t{1} << reshaping_.below(20));
  const bool hits_all = reshaping_.chance(1, 5);
  for (size_t each = 0; each < slots_.size(); ++each) {
    if (each != node && !hits_all) continue;
    world_.call_at(world_.now() + wait, [this, each, kind, start = slots_[each].starts] {
      if (calm_ || slots_[each].starts != start || !up(each) || slots_[each].frozen) return;
      SOMETIMES(sim_crashes_a_node_that_reshapes);
      crash(each, kind);
      restart_later(each);
    });
  }
}

uint64_t Cluster::moments(size_t node, Moment moment) const {
  const auto found = slots_[node].moments.find(moment);
  return found == slots_[node].moments.end() ? 0 : found->second;
}

}  // namespace kahuna::sim
