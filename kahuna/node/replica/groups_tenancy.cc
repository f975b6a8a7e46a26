// Replicas that come to this loop, and leave it.
//
// A replica comes with the first message for it, without a state, or with a split of its parent. A replica that leaves is
// vacated: its rows go, while its vote and the end of its log stay in the journal. So a node never forgets a promise, and a
// replica that comes back is the same one, without a state. Until then it rests: it has no timer and is not listed.
#include <algorithm>

#include "kahuna/node/replica/groups_group.h"
#include "kahuna/partition/rows.h"
#include "kahuna/raft/recovery.h"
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
              ": neither its state nor its log is here any more, which reached entry " +
              std::to_string(reached.value()) +
              ": what this node has promised of it is not known; remove it from the cluster and "
              "start a new one on an empty directory"};
}

}  // namespace

// --- coming ---

Result<> Groups::add(const partition::Descriptor& descriptor, bool alone, Duration promise,
                     journal::RecoveredGroup found) {
  const PartitionId id = descriptor.id;
  // A mark of an unknown range is that of a child whose birth is on its way to this loop.
  const bool is_known = descriptor.generation > 0;
  const bool marked = is_known && engine_.applied().contains(id);
  const bool nothing = found.entries.empty() && found.faulty.empty();
  const Index before = is_known ? std::max(found.released, found.commit) : found.commit;
  raft::Recovered recovered = raft::recover(
      found.hard_state, std::move(found.entries), found.commit,
      marked ? engine_.applied().at(id) : raft::kFoundingBase, std::move(found.faulty));
  std::optional<Install> install;
  if (is_known) RETURN_IF_ERROR(recover_install(descriptor, install));
  const bool vacant = install && std::exchange(install->vacates, false);

  // A child's log begins in the founding term. If a crash has taken the split, its parent applies the split again.
  const bool unborn = !is_known && recovered.base.term == raft::kFoundingBase.term;
  if (unborn && !nothing) holdings_->expect_birth(id, recovered.base.index);
  const bool state_lost = recovered.stateless && !unborn && !vacant;
  const auto founder = std::ranges::find(founders_, self_, &ReplicaId::node);
  // Only founders have the state in which a founded group begins.
  const bool comes = !marked && (founder == founders_.end() || descriptor.generation != 1);
  // Entries leave a journal only by a release. A commit index alone proves no loss: earlier
  // versions wrote it ahead of a log's first entries, and a crash could come between the two.
  const bool had_entries =
      found.released > raft::kFoundingBase.index || MUTANT(commit_noted_before_its_entries);
  const bool gone = !marked && nothing && had_entries && before > raft::kFoundingBase.index;
  // A newcomer may be the last member before its first state has come. The removed members still serve, and send it.
  if (alone && (state_lost || gone))
    return fail(lost_for_good(id, std::max(recovered.applied, before)));
  if (gone && !MUTANT(lost_state_counts_as_held)) return fail(promises_lost(id, before));
  recovered.stateless |= install || (comes && !(is_known && MUTANT(comes_with_the_founding_state)));
  // After damage to the engine, a later partition may have a part of a founded range.
  const bool claims = !vacant && (marked || install || !recovered.stateless) &&
                      holdings_->claim(descriptor).granted;
  recovered.stateless |= !claims;
  ASSIGN_OR_RETURN(partition::StateMachine state,
                   recovered.stateless ? partition::StateMachine::make_empty(engine_, descriptor)
                                       : open_state(descriptor));

  recovered.promise = promise;
  if (install && !MUTANT(committed_by_index_alone)) recovered.seen = install->position.term;
  recovered.configuration = configuration_of(state, recovered.stateless);
  const raft::LogPosition base = recovered.base;
  const Index applied = recovered.applied;
  const Index journaled = recovered.entries.empty() ? base.index : recovered.entries.back().index;
  const bool cut = recovered.cut_journal;
  groups_.push_back(std::make_unique<Group>(
      groups_.size(), id,
      raft::Replica(options_.raft, id, founder == founders_.end() ? ReplicaId{self_, 1} : *founder,
                    std::move(recovered), host_.random("raft", id.value()), host_.clock->now()),
      std::move(state), applied));
  Group& group = *groups_.back();
  CHECK(by_id_.emplace(id, &group).second);
  if (claims) group.claim = descriptor;
  group.journaled = journaled;
  group.journaled_hard_state = found.hard_state;
  group.install = std::move(install);
  if (cut) cut_journal(group, base, false, false);
  group.faulty = !group.replica.is_whole();
  group.damage = std::move(found.damage);
  if (state_lost) report_lost_state(group);
  if (group.replica.status().stateless) begin_without_state(group);
  acquaint(group, founders_);
  return {};
}

Groups::Group& Groups::find_or_add(PartitionId id) {
  if (Group* group = find(id)) return *group;
  SOMETIMES(replica_comes);
  CHECK(add({.id = id, .generation = 0}, /*alone=*/false, {}, {}).has_value());  // it reads nothing
  Group& group = *groups_.back();
  if (retired_) group.replica.retire();
  acquaint(group, placement_of(id).wanted.voters);
  return group;
}

void Groups::bear(Birth birth) {
  if (stopped_) return;
  const partition::Descriptor& child = birth.split.right;
  Group& group = find_or_add(child.id);
  CHECK(!group.claim);
  group.claim = child;
  holdings_->born(child);
  if (group.replica.status().applied > birth.split.index) {
    // The engine was lost, and the child's log does not go back so far any more.
    SOMETIMES(child_is_born_behind_its_log);
    group.install.reset();
    begin_without_state(group);
    return touch(group);
  }
  if (group.replica.status().last.index > birth.split.index) SOMETIMES(child_is_born_again);
  postpone_work();
  const bool has_events = events_.has(child.id);
  restore(group, {birth.split.index, raft::kFoundingBase.term});
  if (stopped_) return;
  if (!has_events) events_.born(child, birth.parent);
  recall_splits(group);
  if (!MUTANT(child_without_its_ephemeral_half))
    group.state.inherit_ephemeral(std::move(birth.split.ephemeral));
  const Time now = host_.clock->now();
  group.young_until = now + options_.raft.election_timeout_min;
  if (birth.campaigns) group.replica.campaign(now);
}

bool Groups::claim(Group& group, const partition::Descriptor& descriptor, bool* outdated) {
  const Holdings::Verdict verdict = holdings_->claim(descriptor);
  for (const PartitionId id : verdict.absorbed)
    hooks_.tell([id](ReplicaNews& news) { news.on_absorbed(id); });
  if (outdated) *outdated = verdict.outdated;
  if (verdict.granted)
    group.claim = widened(descriptor, group.claim.value_or(descriptor));
  else
    SOMETIMES(range_is_held_by_another_replica);
  return verdict.granted;
}

// --- the word of meta ---

const Placement& Groups::placement_of(PartitionId id) const {
  const auto found = placements_.find(id);
  return found == placements_.end() ? unplaced_ : found->second;
}

bool Groups::is_resting(const Group& group) const {
  return !group.claim && !group.replica.leader() && !placement_of(group.id).wanted.has(self_);
}

void Groups::place(PartitionId id, Placement placement) {
  if (stopped_) return;
  Placement& known = placements_[id];
  if (!known.absorbed) known = std::move(placement);
  Group* group = known.wanted.has(self_) ? &find_or_add(id) : find(id);
  if (!group) return;
  std::vector<ReplicaId> others = known.wanted.voters;
  others.insert(others.end(), known.wanted.learners.begin(), known.wanted.learners.end());
  acquaint(*group, others);
  if (!started_) return;
  if (known.absorbed) return vacate(*group);
  if (!group->claim) touch(*group);  // it may have rested
  if (group->replica.role() == raft::Role::kLeader) move_members_soon();
}

void Groups::bequeath(Wanted heirs) {
  unplaced_.wanted = std::move(heirs);
  move_members_soon();
}

std::vector<Shape> Groups::shapes(bool all) {
  std::vector<Shape> shapes;
  for (const auto& group : groups_) {
    const raft::Replica& replica = group->replica;
    if (!group->serves || !replica.can_serve() || stopped_) continue;
    Load& load = group->load;
    // The engine's estimate is best after a flush.
    const auto mark = engine_.flushed().find(group->id);
    const Index flushed = mark == engine_.flushed().end() ? Index() : mark->second.index;
    if (load.told_applied != group->applied || load.told_flushed != flushed) {
      const engine::RowRange records = partition::rows_of(group->state.descriptor()).front();
      load.told_bytes =
          engine_.approximate_bytes(records.first, records.second) + group->state.unsaved_bytes();
    } else if (!all && load.told_requests == load.requests) {
      continue;
    }
    load.told_applied = group->applied;
    load.told_flushed = flushed;
    load.told_requests = load.requests;
    shapes.push_back({group->state.descriptor(), replica.term(), group->applied,
                      replica.configuration(), replica.settled(), group->state.is_frozen(),
                      load.told_bytes, load.requests});
  }
  return shapes;
}

// --- leaving ---

void Groups::dismiss(PartitionId id, const std::string& members, raft::LogPosition at) {
  Group* group = find(id);
  if (!group || stopped_) return;
  const raft::Status status = group->replica.status();
  const auto configuration = raft::decode_configuration(as_bytes(members))
                                 .value_or(raft::Configuration{founders_, {}, {}});
  if (configuration.contains(status.self) && !MUTANT(member_is_vacated)) return;
  // The replica may have been added again since.
  const auto is_later = [at](raft::LogPosition its) {
    return std::pair(its.term, its.index) > std::pair(at.term, at.index);
  };
  if (is_later(status.promised) || (group->install && is_later(group->install->position))) return;
  vacate(*group);
}

// A replica that is busy stays for now: the home loop asks again.
void Groups::vacate(Group& group) {
  if (!group.claim || (group.install && (group.install->last || group.install->vacates))) return;
  group.replica.resign(host_.clock->now());
  process_group(group);
  finish_applied();
  touch(group);
  if (stopped_ || owes_a_birth(group)) return;
  SOMETIMES(replica_is_vacated);
  Install vacancy{.position = group.install ? group.install->position : group.state.applied(),
                  .vacates = true};
  vacancy.had_state = !group.install && vacancy.position.index;
  if (!group.install) discard(group);
  group.install = std::move(vacancy);
  group.state_lost = false;
  release_reads(group);
  if (!std::exchange(group.install_due, true)) installs_due_.push_back(&group);
  events_.end(group.id);
  if (observer_) observer_->on_vacated(self_, group.id);
}

void Groups::collect_vacancy(Group& group) {
  const Install& install = *group.install;
  if (!MUTANT(vacated_rows_stay)) partition::remove_state(*group.claim, *batch_);
  partition::put_descriptor(*group.claim, *batch_);
  std::string value;
  partition::make_install_value({.position = install.position, .vacant = true}, value);
  if (!MUTANT(vacancy_not_noted)) batch_->put(partition::make_install_row(group.id), value);
  // Once this mark is flushed, the journal lets go of the log before it.
  if (install.had_state) batch_->set_applied({group.id, install.position});
  installs_saving_.push_back({.group = &group, .vacates = true});
}

void Groups::vacated(Group& group) {
  const partition::Descriptor gone = *std::exchange(group.claim, {});
  holdings_->vacate(gone);
  group.install->vacates = false;
  group.state = partition::StateMachine::make_empty(engine_, gone);
  group.load.sample = {};
  flush_soon();
}

}  // namespace kahuna::node
