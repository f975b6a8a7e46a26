#include "kahuna/node/replica/replica_lifecycle.h"

#include <algorithm>
#include <utility>

#include "kahuna/raft/recovery.h"
#include "runtime/check.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

Error lost_for_good(PartitionId id, Index reached) {
  return {ErrorCode::kDamaged, "partition " + std::to_string(id.value()) +
                                   ": its state up to entry " + std::to_string(reached.value()) +
                                   " is lost, and no other replica has it; restore a backup"};
}

Error promises_lost(PartitionId id, Index reached) {
  return {ErrorCode::kDamaged,
          "partition " + std::to_string(id.value()) +
              ": its state and its log are missing; the log had reached entry " +
              std::to_string(reached.value()) +
              ": this node's votes and acknowledgements are lost; remove it from the cluster and "
              "start a new one on an empty directory"};
}

}  // namespace

Result<partition::StateMachine> ReplicaLifecycle::open_state(
    const partition::Descriptor& descriptor, const partition::OperationTable* inherited) {
  partition::Limits limits = options_.limits;
  limits.head_pool = heads_;
  auto state = partition::StateMachine::open(
      engine_, descriptor, std::move(limits),
      host_.random("hash tables", descriptor.id.value()).next(), inherited);
  if (state && !state->members().empty() && !raft::decode_configuration(as_bytes(state->members())))
    return fail(ErrorCode::kDamaged,
                "partition " + std::to_string(descriptor.id.value()) + ": malformed members row");
  if (state)
    state->confirm_before_range_changes(
        [this](const auto& next) { return may_apply(*groups_.find(next.id), next); });
  return state;
}

Result<> ReplicaLifecycle::add(const partition::Descriptor& descriptor, bool alone,
                               Duration promise, journal::RecoveredGroup found) {
  const PartitionId id = descriptor.id;
  // A mark of an unknown range is that of a child that this loop is about to open.
  const bool is_known = descriptor.generation > 0;
  const bool marked = is_known && engine_.applied().contains(id);
  const bool nothing = found.entries.empty() && found.faulty.empty();
  const Index before = is_known ? std::max(found.released, found.commit) : found.commit;
  raft::Recovered recovered = raft::recover(
      found.hard_state, std::move(found.entries), found.commit,
      marked ? engine_.applied().at(id) : raft::kFoundingBase, std::move(found.faulty));
  std::optional<Install> install;
  if (is_known) RETURN_IF_ERROR(installer_.recover_install(descriptor, install));
  const bool vacant = install && std::exchange(install->vacates, false);

  // A child's log begins in the founding term. If a crash has taken the split, its parent applies the split again.
  const bool is_unopened_child = !is_known && recovered.base.term == raft::kFoundingBase.term;
  if (is_unopened_child && !nothing) claims_.expect_child(id, recovered.base.index);
  const bool state_lost = recovered.stateless && !is_unopened_child && !vacant;
  const auto founder = std::ranges::find(placements_.founders(), self_, &ReplicaId::node);
  // Only founders have the state in which a founded group begins.
  const bool comes =
      !marked && (founder == placements_.founders().end() || descriptor.generation != 1);
  // Entries leave a journal only by a release. A commit index alone proves no loss: earlier
  // versions wrote it ahead of a log's first entries, and a crash could come between the two.
  const bool had_entries = found.released > raft::kFoundingBase.index;
  const bool gone = !marked && nothing && had_entries && before > raft::kFoundingBase.index;
  // A newcomer may be the last member before its first state has come. The removed members still serve, and send it.
  if (alone && (state_lost || gone))
    return fail(lost_for_good(id, std::max(recovered.applied, before)));
  if (gone) return fail(promises_lost(id, before));
  recovered.stateless |= install || comes;
  // After damage to the engine, a later partition may have a part of a founded range.
  const bool claims =
      !vacant && (marked || install || !recovered.stateless) && claims_.reserve(descriptor);
  recovered.stateless |= !claims;
  ASSIGN_OR_RETURN(partition::StateMachine state,
                   recovered.stateless ? partition::StateMachine::make_empty(engine_, descriptor)
                                       : open_state(descriptor));

  recovered.promise = promise;
  if (install) recovered.seen = install->position.term;
  recovered.configuration = placements_.configuration_of(state, recovered.stateless);
  const raft::LogPosition base = recovered.base;
  const Index applied = recovered.applied;
  const Index journaled = recovered.entries.empty() ? base.index : recovered.entries.back().index;
  const bool cut = recovered.cut_journal;
  Group& group = groups_.add(std::make_unique<Group>(
      groups_.size(), id,
      raft::Replica(options_.raft, id,
                    founder == placements_.founders().end() ? ReplicaId{self_, 1} : *founder,
                    std::move(recovered), host_.random("raft", id.value()), host_.clock->now()),
      std::move(state), applied));
  if (claims) RangeClaims::adopt(group, descriptor);
  LogWriter::recovered(group, journaled, found.hard_state);
  if (cut) log_.cut_journal(group, base, false, false);
  // Recovery skips lost entries that the state covers, and all before them. No replica sends them
  // again, so they would keep their damaged segment.
  if (!nothing) journal_.release(id, base.index.prev());
  damage_.on_recovered(group, std::move(found.damage), state_lost);
  if (state_lost && observer_) observer_->on_state_lost(self_, id);
  if (group.replica.status().stateless) installer_.begin_without_state(group, std::move(install));
  Placements::acquaint(group, placements_.founders());
  return {};
}

Group& ReplicaLifecycle::find_or_add(PartitionId id) {
  if (Group* group = groups_.find(id)) return *group;
  SOMETIMES(replica_comes);
  CHECK(add({.id = id, .generation = 0}, /*alone=*/false, {}, {}).has_value());  // it reads nothing
  Group& group = *groups_.find(id);
  if (groups_.is_retired()) group.replica.retire();
  Placements::acquaint(group, placements_.of(id).wanted.voters);
  return group;
}

void ReplicaLifecycle::open_child(SplitSaved saved) {
  if (groups_.stopped()) return;
  const partition::Descriptor& child = saved.split.right;
  Group& group = find_or_add(child.id);
  claims_.open_child(group, child);
  if (group.replica.status().applied > saved.split.index) {
    // The engine was lost, and the child's log does not go back so far any more.
    SOMETIMES(child_opens_behind_its_log);
    installer_.begin_without_state(group);
    return groups_.touch(group);
  }
  if (group.replica.status().last.index > saved.split.index) SOMETIMES(child_is_opened_again);
  maintenance_.postpone_work();
  const bool has_events = events_.has(child.id);
  restore(group, {saved.split.index, raft::kFoundingBase.term}, saved.split.operations.get());
  if (groups_.stopped()) return;
  if (!has_events) events_.begin_child(child, saved.parent);
  claims_.recover_splits(group);
  group.state.inherit_ephemeral(std::move(saved.split.ephemeral));
  const Time now = host_.clock->now();
  group.young_until.own_ = now + options_.raft.election_timeout_min;
  if (saved.campaigns) group.replica.campaign(now);
}

bool ReplicaLifecycle::may_apply(Group& group, const partition::Descriptor& next) {
  if (group.unsaved_split || FAULT_POINT(split_merge_waits)) return false;
  bool outdated = false;
  if (claims_.claim(group, next, &outdated)) return true;
  if (!outdated) return false;
  // A later owner of the range has come to this node first. The replica skips the merge with a newer snapshot.
  SOMETIMES(merge_is_overtaken_on_a_node);
  host_.scheduler->post(groups_.guard([this, &group, applied = group.applied()] {
    if (!groups_.stopped() && group.applied() == applied) (void)reseed(group.id);
  }));
  return false;
}

Result<> ReplicaLifecycle::reseed(PartitionId id) {
  Group* group = groups_.find(id);
  if (!group) return fail(ErrorCode::kWrongPartition, "this node does not host the partition");
  if (std::ranges::all_of(group->replica.configuration().voters,
                          [this](ReplicaId voter) { return voter.node == self_; }))
    return fail(ErrorCode::kUnavailable, "no other replica of the partition has its state");
  if (group->install) return {};
  group->replica.resign(host_.clock->now());
  listener_.process_group(*group);
  listener_.finish_applied();
  if (groups_.stopped() || group->unsaved_split)
    return fail(ErrorCode::kUnavailable, "the replica is busy");
  installer_.begin_reseed(*group);
  groups_.touch(*group);
  return {};
}

void ReplicaLifecycle::restore(Group& group, raft::LogPosition position,
                               const partition::OperationTable* inherited) {
  auto state = open_state(*group.claim, inherited);
  if (!state) return groups_.engine_failed(state.error());
  DamageReports::forget_lost_state(group);
  listener_.process_group(group);  // pending appends go first
  if (groups_.stopped()) return;
  const bool held = group.replica.term_at(position.index) == position.term;
  const raft::FaultyTail& tail = group.replica.tail();
  // The replica has acknowledged the lost entries behind the position. The journal must keep that record.
  const bool in_place = tail.term_at(position.index) == position.term || (held && !tail.empty());
  group.replica.restore(position, placements_.configuration_of(*state, false));
  log_.cut_journal(group, position, held, in_place);
  if (groups_.stopped()) return;
  SnapshotInstaller::end(group, *std::move(state), position.index);
  LogWriter::on_restored(group, position.index);
  listener_.on_restored(group);
  groups_.touch(group);
}

void ReplicaLifecycle::finish_installs() {
  for (auto& group : groups_) {
    if (!installer_.is_flushed(*group)) continue;
    const Install install = *group->install;
    restore(*group, install.position);
    if (groups_.stopped()) return;
    installer_.acknowledge(*group, install);
  }
}

void ReplicaLifecycle::dismiss(PartitionId id, const std::string& members, raft::LogPosition at) {
  Group* group = groups_.find(id);
  if (!group || groups_.stopped()) return;
  const raft::Status status = group->replica.status();
  const auto configuration = raft::decode_configuration(as_bytes(members))
                                 .value_or(raft::Configuration{placements_.founders(), {}, {}});
  if (configuration.contains(status.self)) return;
  // The replica may have been added again since.
  const auto is_later = [at](raft::LogPosition its) {
    return std::pair(its.term, its.index) > std::pair(at.term, at.index);
  };
  if (is_later(status.promised) || (group->install && is_later(group->install->position))) return;
  vacate(*group);
}

void ReplicaLifecycle::vacate(Group& group) {
  if (!group.claim || (group.install && (group.install->last || group.install->vacates))) return;
  group.replica.resign(host_.clock->now());
  listener_.process_group(group);
  listener_.finish_applied();
  groups_.touch(group);
  if (groups_.stopped() || RangeClaims::has_unfinished_split(group)) return;
  SOMETIMES(replica_is_vacated);
  DamageReports::forget_lost_state(group);
  installer_.begin_vacancy(group);
  events_.end(group.id);
  if (observer_) observer_->on_vacated(self_, group.id);
}

}  // namespace kahuna::node
