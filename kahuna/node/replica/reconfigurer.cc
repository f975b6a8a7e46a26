#include "kahuna/node/replica/reconfigurer.h"

#include <utility>

#include "runtime/probe.h"

namespace kahuna::node {
namespace {

constexpr size_t kMemberStepsMax = 16;  // groups that move at a time
constexpr size_t kLeaversMax = 9;       // nodes in without_

}  // namespace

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
    const Wanted& wanted = placements_.of(group->id).wanted;
    if (wanted.voters.empty() || is_there(group->replica, wanted)) continue;
    all_there = false;
    if (steps < kMemberStepsMax && group->leads() && move_group(*group)) ++steps;
  }
  if (all_there) return;
  steps > 0 ? pace_.reset() : (void)pace_.next();
  timer_.start_after(pace_.current(), [this] { move_members(); });
}

bool Reconfigurer::move_group(Group& group) {
  if (group.leadership->split_or_merge || placements_.awaits_child(group) ||
      !group.apply->waiting.empty())
    return false;
  const Time now = host_.clock->now();
  const Duration timeout = options_.raft.election_timeout_max;
  std::optional<Time>& woken = group.leadership->woken_to_move.own_;
  // A quiet leader has no recent replies. It wakes the group, which falls quiet once all have replied.
  if (group.replica.quiet() && !woken) {
    SOMETIMES(members_wake_a_quiet_group);
    woken = now;
    groups_.wake(group);
    return true;
  }
  if (woken && !group.replica.quiet() && now - *woken <= timeout) return false;
  woken.reset();
  auto step = next_step(group.replica, placements_.of(group.id).wanted, now, timeout);
  // A removed node cannot reach meta, which therefore records a child only under another leader. Until then the parent cannot move,
  // and an old replica of the parent may keep a learner of the child from its state.
  if (!step && !placements_.has(group.id))
    if (const ReplicaId successor = heir_of(group.replica, placements_.successors(), now, timeout))
      step = MemberStep{.successor = successor};
  if (!step || (step->successor && group.leadership->ephemeral->is_opening())) return false;
  if (step->successor && group.leadership->ephemeral->store) {
    if (!group.leadership->ephemeral->transfer)
      ephemeral_.write_to_log(
          group,
          [this, &group, to = step->successor](const Result<>& logged) {
            if (logged) (void)transfers_.begin(group, to);
          },
          step->successor);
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
  const auto& recorded = placements_.of(group.id).recorded;
  if (group.state.descriptor().generation > (recorded ? recorded->generation : 1)) return false;
  // A split before the change must be applied: its child still has the node.
  return replica.can_serve() && replica.settled() && !replica.configuration().contains({node, 1}) &&
         group.applied() >= replica.status().configuration_index;
}

void Reconfigurer::find_without(NodeId node, EachPartition each) {
  if (groups_.stopped()) return;
  if (without_.size() >= kLeaversMax && !without_.contains(node)) without_.clear();
  auto& found = without_[node];
  for (auto& group : groups_) {
    if (!does_without(*group, node)) continue;
    Without& without = found[group->id];
    // A confirmation holds for the rest of its term.
    if (without.confirmed == group->replica.term()) {
      each(group->state.descriptor());
      continue;
    }
    if (std::exchange(without.is_pending, true)) continue;
    reads_.confirm(
        *group, std::bind_front(&Reconfigurer::on_confirmed, this, std::cref(*group), node, each));
  }
}

void Reconfigurer::on_confirmed(const Group& group, NodeId node, const EachPartition& each,
                                bool leads) {
  Without& without = without_[node][group.id];
  without.is_pending = false;
  if (!leads) SOMETIMES(group_is_not_led_by_whom_a_leaver_asks);
  if (!leads || !does_without(group, node)) return;
  without.confirmed = group.replica.term();
  each(group.state.descriptor());
}

void Reconfigurer::on_serving(Group& group) {
  const Wanted& wanted = placements_.of(group.id).wanted;
  if (timer_.is_pending() || wanted.voters.empty() || is_there(group.replica, wanted)) return;
  move_members_soon();
}

}  // namespace kahuna::node
