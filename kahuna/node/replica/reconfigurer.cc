#include "kahuna/node/replica/reconfigurer.h"

#include <utility>

#include "kahuna/node/replica/ephemeral_stores.h"
#include "kahuna/node/replica/group_timers.h"
#include "kahuna/node/replica/leader_transfer.h"
#include "kahuna/node/replica/read_index.h"
#include "kahuna/node/replica/replica_lifecycle.h"
#include "kahuna/node/replica/split_merge.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

constexpr size_t kMemberStepsMax = 16;  // groups that move at a time
constexpr size_t kLeaversMax = 9;       // nodes in without_

}  // namespace

const Placement& Reconfigurer::placement_of(PartitionId id) const {
  const auto found = placements_.find(id);
  return found == placements_.end() ? unplaced_ : found->second;
}

bool Reconfigurer::is_resting(const Group& group) const {
  return !group.claim && !group.replica.leader() && !placement_of(group.id).wanted.has(self_);
}

void Reconfigurer::place(PartitionId id, Placement placement) {
  if (groups_.stopped()) return;
  Placement& known = placements_[id];
  if (!known.absorbed) known = std::move(placement);
  Group* group = known.wanted.has(self_) ? &lifecycle_.find_or_add(id) : groups_.find(id);
  if (!group) return;
  std::vector<ReplicaId> others = known.wanted.voters;
  others.insert(others.end(), known.wanted.learners.begin(), known.wanted.learners.end());
  acquaint(*group, others);
  if (!groups_.is_started) return;
  if (known.absorbed) return lifecycle_.vacate(*group);
  if (!group->claim) groups_.touch(*group);  // it may have rested
  if (group->replica.role() == raft::Role::kLeader) move_members_soon();
}

void Reconfigurer::reassign_to(Wanted successors) {
  unplaced_.wanted = std::move(successors);
  move_members_soon();
}

// A replica without a state does not guess its members. Its log may name later configurations.
raft::Configuration Reconfigurer::configuration_of(const partition::StateMachine& state,
                                                   bool stateless) const {
  if (stateless && !MUTANT(founders_assumed_without_a_state)) return {};
  auto members = raft::decode_configuration(as_bytes(state.members()));
  return members ? *members : raft::Configuration{founders_, {}, {}};
}

// Only this list lets a replica without a configuration find a quiet leader.
void Reconfigurer::acquaint(Group& group, const std::vector<ReplicaId>& others) {
  if (!group.replica.configuration().known() && !MUTANT(stranger_asks_nobody))
    group.replica.acquaint(others);
}

void Reconfigurer::move_members_soon() {
  pace_.reset();
  timer_.start_after({}, [this] { move_members(); });
}

// Moves a few groups at a time, so that requests are served meanwhile. Backs off while no step is possible.
void Reconfigurer::move_members() {
  if (groups_.stopped()) return;
  bool all_there = true;
  size_t steps = 0;
  for (auto& group : groups_) {
    if (group->replica.role() != raft::Role::kLeader) continue;
    const Wanted& wanted = placement_of(group->id).wanted;
    if (wanted.voters.empty() || is_there(group->replica, wanted)) continue;
    all_there = false;
    if (steps < kMemberStepsMax && move_group(*group)) ++steps;
  }
  if (all_there) return;
  steps > 0 ? pace_.reset() : (void)pace_.next();
  timer_.start_after(pace_.current(), [this] { move_members(); });
}

bool Reconfigurer::move_group(Group& group) {
  if (group.split_or_merge || splits_.awaits_child(group) || !group.stalled_entries.empty())
    return false;
  const Time now = host_.clock->now();
  const Duration timeout = options_.raft.election_timeout_max;
  // A quiet leader has no recent replies. It wakes the group, which falls quiet once all have replied.
  if (group.replica.quiet() && !group.woken_to_move) {
    SOMETIMES(members_wake_a_quiet_group);
    group.woken_to_move = now;
    timers_.wake(group);
    return true;
  }
  if (group.woken_to_move && !group.replica.quiet() && now - *group.woken_to_move <= timeout)
    return false;
  group.woken_to_move.reset();
  auto step = next_step(group.replica, placement_of(group.id).wanted, now, timeout);
  // A removed node cannot reach meta, which therefore records a child only under another leader. Until then the parent cannot move,
  // and an old replica of the parent may keep a learner of the child from its state.
  if (!step && !placements_.contains(group.id))
    if (const ReplicaId successor = heir_of(group.replica, unplaced_.wanted, now, timeout))
      step = MemberStep{.successor = successor};
  if (!step || (step->successor && group.begins_ephemeral && !group.ephemeral)) return false;
  if (step->successor && group.ephemeral) {
    if (!group.ephemeral_transfer)
      ephemeral_.write_to_log(group, [this, &group, to = step->successor] {
        (void)transfers_.begin(group, to);
        groups_.touch(group);
      });
    return true;
  }
  if (step->successor && transfers_.begin(group, step->successor)) {
    SOMETIMES(members_leader_hands_over);
    groups_.touch(group);
    return true;
  }
  if (step->voters.empty()) return false;
  if (!group.replica.change(now, std::move(step->voters), std::move(step->learners))) return false;
  groups_.touch(group);
  return true;
}

bool Reconfigurer::does_without(const Group& group, NodeId node) const {
  const raft::Replica& replica = group.replica;
  // This node's map must know the group's children (departure.h).
  const auto& recorded = placement_of(group.id).recorded;
  if (group.state.descriptor().generation > (recorded ? recorded->generation : 1)) return false;
  // A split before the change must be applied: its child still has the node.
  return replica.can_serve() && replica.settled() && !replica.configuration().contains({node, 1}) &&
         group.applied >= replica.status().configuration_index;
}

void Reconfigurer::find_without(NodeId node, EachPartition each) {
  if (groups_.stopped()) return;
  if (without_.size() >= kLeaversMax && !without_.contains(node)) without_.clear();
  auto& found = without_[node];
  for (auto& group : groups_) {
    if (!does_without(*group, node)) continue;
    Without& without = found[group->id];
    // A confirmation holds for the rest of its term.
    if (without.confirmed == group->replica.term() || MUTANT(gone_by_an_old_leaders_word)) {
      each(group->state.descriptor());
      continue;
    }
    if (std::exchange(without.is_pending, true)) continue;
    const Token token = groups_.next_own_token();
    leaving_[token] = {group->id, node, each};
    reads_.confirm(*group, token);
  }
}

bool Reconfigurer::on_confirmed(Token token, const Result<>& granted) {
  auto found = leaving_.empty() ? decltype(leaving_)::node_type() : leaving_.extract(token);
  if (found.empty()) return false;
  const Leaving& leaving = found.mapped();
  Without& without = without_[leaving.node][leaving.group];
  without.is_pending = false;
  if (!granted) SOMETIMES(group_is_not_led_by_whom_a_leaver_asks);
  const Group& group = *groups_.find(leaving.group);
  if (!granted || !does_without(group, leaving.node)) return true;
  without.confirmed = group.replica.term();
  leaving.each(group.state.descriptor());
  return true;
}

void Reconfigurer::on_serving(Group& group) {
  const Wanted& wanted = placement_of(group.id).wanted;
  if (timer_.is_pending() || wanted.voters.empty() || is_there(group.replica, wanted)) return;
  if (!MUTANT(next_leader_forgets_a_wish)) move_members_soon();
}

}  // namespace kahuna::node
