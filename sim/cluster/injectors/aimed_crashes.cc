#include "sim/cluster/injectors/aimed_crashes.h"

#include "runtime/probe.h"

namespace kahuna::sim {

void AimedCrashes::disturb_founding() {
  RandomStream dice = world_.random("founding");
  for (size_t i = 0; i < options_.founding_crashes; ++i) {
    const size_t node = dice.below(nodes_.size());
    const CrashKind kind = dice.chance(1, 2) ? CrashKind::kPower : CrashKind::kProcess;
    const uint64_t damage = dice.next();
    world_.call_at(
        world_.now() + draw(dice, Duration::micros(1), options_.founding_takes), [=, this] {
          if (run_.is_calm() || run_.violation() || !nodes_.up(node) || nodes_.is_founded()) return;
          nodes_.crash(node, kind);
          if (i == 0) disks_.damage_founder(node, damage);
          nodes_.restart_later(node);
        });
  }
}

// The process dies at a drawn change that RocksDB makes to its files, if it lives that long.
void AimedCrashes::crash_while_flushing(size_t node) {
  if (crashes_flushing_ == 0 || run_.is_calm()) return;
  RandomStream dice = nodes_.dice("crash-flushing", node);
  const uint64_t doubled = uint64_t{1} << dice.between(1, 9);  // log-uniform
  const uint64_t number = dice.between(doubled / 2, doubled);
  const CrashKind kind = dice.chance(1, 2) ? CrashKind::kPower : CrashKind::kProcess;
  nodes_[node].files->before_change(number, [this, node, kind, start = nodes_[node].starts] {
    if (run_.is_calm() || run_.violation() || crashes_flushing_ == 0 || !nodes_.is_founded())
      return;
    --crashes_flushing_;
    SOMETIMES(sim_crashes_a_node_that_flushes);
    world_.halt(nodes_[node].handle);
    world_.call_soon([this, node, kind, start] {
      if (!nodes_.still_runs(node, start)) return;
      nodes_.crash(node, kind);
      nodes_.restart_later(node);
    });
  });
}

// A crash at a random time seldom falls into the 10 ms between a batch and its header.
void AimedCrashes::on_acknowledgement(size_t node) {
  if (node + 1 != options_.rots || has_aimed_at_newest_ || !options_.rots_newest_from ||
      world_.now() < *options_.rots_newest_from)
    return;
  has_aimed_at_newest_ = true;
  const auto doublings = world_.random("rot-newest-delay").below(14);
  world_.call_at(world_.now() + Duration::micros(int64_t{1} << doublings),
                 [this, node] { rot_newest_batch(node); });
}

void AimedCrashes::rot_newest_batch(size_t node) {
  if (run_.is_calm() || !nodes_.up(node) || nodes_[node].frozen || !disks_.claim(node)) return;
  SOMETIMES(sim_newest_batch_rots);
  RandomStream dice = world_.random("rot-newest");
  nodes_.crash(node, dice.chance(1, 2) ? CrashKind::kPower : CrashKind::kProcess);
  if (dice.chance(1, 3))
    disks_.lose_newest(node);
  else
    disks_.rot_newest(node, dice);
  nodes_.restart_later(node);
}

// Runs after every step of a replica, so the crash is drawn for soon.
void AimedCrashes::crash_if_installing(size_t node, const raft::Replica& replica) {
  if (crashes_installing_ == 0 || !replica.status().stateless) return;
  if (run_.is_calm() || !crashing_.chance(1, 5)) return;
  --crashes_installing_;
  const CrashKind kind = crashing_.chance(1, 2) ? CrashKind::kPower : CrashKind::kProcess;
  const Duration wait = draw(crashing_, Duration::micros(1), Duration::millis(20));
  const uint64_t start = nodes_[node].starts;
  world_.call_at(world_.now() + wait, [this, node, kind, start] {
    if (run_.is_calm() || !nodes_.still_runs(node, start) || nodes_[node].frozen) return;
    SOMETIMES(sim_crashes_a_node_that_installs);
    nodes_.crash(node, kind);
    nodes_.restart_later(node);
  });
}

void AimedCrashes::on_leader(const raft::Replica& leader) {
  if (deposed_lose_state_ == 0) return;
  const raft::Status now = leader.status();
  if (run_.is_calm() || now.hard_state.term <= led_[now.group]) return;
  led_[now.group] = now.hard_state.term;
  for (const size_t node : nodes_.all()) {
    const raft::Replica* other = nodes_.replica(node, now.group);
    if (!other || !nodes_.up(node) || nodes_[node].frozen) continue;
    const raft::Status its = other->status();
    // It ends with what the leader does not have.
    if (its.durable <= its.commit || leader.term_at(its.last.index) == its.last.term) continue;
    if (!deposing_.chance(1, 2)) continue;
    const Duration wait = draw(deposing_, Duration::micros(1), Duration::millis(2));
    world_.call_at(world_.now() + wait, [this, node, start = nodes_[node].starts] {
      if (!run_.is_calm() && nodes_.still_runs(node, start)) lose_state(node);
    });
  }
}

void AimedCrashes::lose_state(size_t node) {
  constexpr size_t kBits = 20;  // enough to be found when the engine is opened, mostly
  if (deposed_lose_state_ == 0 || nodes_[node].frozen || !disks_.claim(node)) return;
  --deposed_lose_state_;
  SOMETIMES(sim_deposed_leader_loses_its_state);
  nodes_.crash(node, CrashKind::kProcess);
  for (size_t i = 0; i < kBits; ++i) disks_.rot_engine(node, deposing_);
  nodes_.restart_later(node);
  if (!hold_point_) return;
  auto lose_messages = [this, node](bool on) {
    hold_point_("entries_are_lost", node, on);
    for (const size_t other : nodes_.all())
      if (other != node) hold_point_("snapshot_part_is_lost", other, on);
  };
  lose_messages(true);
  const Duration most = options_.restart_max + options_.raft.election_timeout_max * 3;
  world_.call_at(world_.now() + draw(deposing_, most / 4, most),
                 [lose_messages] { lose_messages(false); });
}

void AimedCrashes::on_repartitioning(size_t node) {
  if (run_.is_calm() || crashes_repartitioning_ == 0 || !repartitioning_.chance(1, 10)) return;
  --crashes_repartitioning_;
  const CrashKind kind = repartitioning_.chance(2, 3) ? CrashKind::kPower : CrashKind::kProcess;
  const Duration wait = Duration::micros(int64_t{1} << repartitioning_.below(20));
  const bool hits_all = repartitioning_.chance(1, 5);
  for (const size_t each : nodes_.all()) {
    if (each != node && !hits_all) continue;
    world_.call_at(world_.now() + wait, [this, each, kind, start = nodes_[each].starts] {
      if (run_.is_calm() || !nodes_.still_runs(each, start) || nodes_[each].frozen) return;
      SOMETIMES(sim_crashes_a_repartitioning_node);
      nodes_.crash(each, kind);
      nodes_.restart_later(each);
    });
  }
}

}  // namespace kahuna::sim
