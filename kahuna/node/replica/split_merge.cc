#include "kahuna/node/replica/split_merge.h"

#include <utility>

#include "kahuna/node/replica/ephemeral_stores.h"
#include "kahuna/node/replica/leader_transfer.h"
#include "kahuna/node/replica/maintenance.h"
#include "kahuna/node/replica/proposer.h"
#include "kahuna/node/replica/reconfigurer.h"
#include "kahuna/node/replica/replica_lifecycle.h"
#include "kahuna/node/replica/snapshot_installer.h"
#include "kahuna/node/replica/state_saver.h"
#include "kahuna/partition/kinds.h"
#include "kahuna/partition/middle.h"
#include "kahuna/partition/reshape.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

using Phase = Group::SplitOrMerge::Phase;

// With more unsaved entries, the followers get kSplitNotice to save their states before a split.
constexpr size_t kUnsavedAtASplitMax = 256;
constexpr Duration kSplitNotice = Duration::millis(250);

// None: the entry is no split.
PartitionId child_in(const raft::Entry* entry) {
  if (!entry || entry->kind != raft::EntryKind::kCommand) return {};
  const auto command = partition::read_command(entry->payload.view(), entry->level);
  return command && command->kind == partition::kSplit ? partition::read_split(command->body).child
                                                       : PartitionId();
}

}  // namespace

Result<> SplitMerge::may_begin(Group& group, const partition::Command& command) {
  const raft::Replica& replica = group.replica;
  if (!replica.can_serve() || !proposer_.has_timestamp(group) || replica.transferring() ||
      group.ephemeral_transfer || group.begins_ephemeral || transfers_.is_retired())
    return fail(ErrorCode::kUnavailable,
                "the partition is changing its leader; try again in a moment");
  if (command.kind == partition::kAbsorb) return {};
  // A child begins with the members that are in force at the split.
  if (!replica.settled())
    return fail(ErrorCode::kUnavailable,
                "the partition's replicas are moving; try again in a moment");
  if (members_.placement_of(group.id).recorded != group.state.descriptor())
    return fail(ErrorCode::kUnavailable,
                "the partition's last split or merge is not on record yet; try again in a moment");
  if (command.kind == partition::kSplit) return {};
  if (group.ephemeral ? !group.ephemeral->empty() : group.state.has_whole_ephemeral())
    return fail(ErrorCode::kInvalid,
                "the partition has ephemeral keys or locks, which a merge would lose");
  ASSIGN_OR_RETURN(const bool is_small, group.state.is_smaller_than(options_.value_bytes_max));
  if (is_small) return {};
  return fail(ErrorCode::kTooLarge, "a partition is merged only when it holds at most " +
                                        std::to_string(options_.value_bytes_max) +
                                        " bytes, earlier versions included");
}

Result<> SplitMerge::begin(Group& group, const partition::Command& command, Token token) {
  if (group.split_or_merge)
    return fail(ErrorCode::kUnavailable, "the partition is being split or merged already");
  group.split_or_merge = {command, token};
  saver_.save_first(group);
  if (command.kind != partition::kSplit) return {};
  if (group.state.unsaved_entries() <= kUnsavedAtASplitMax && !FAULT_POINT(split_is_announced))
    return {};
  // The child needs a majority, so its first answer would wait for the followers' engines.
  SOMETIMES(split_is_announced);
  const auto announce = [this, &group] {
    (void)group.replica.propose(host_.clock->now(), raft::EntryKind::kNoop, {},
                                partition::kReshapeLevel);
    groups_.touch(group);
  };
  announce();
  group.split_or_merge->phase = Phase::kAnnounced;
  host_.clock->call_at(
      host_.clock->now() + kSplitNotice, groups_.guard([this, &group, token, announce] {
        if (groups_.stopped() || !group.split_or_merge || group.split_or_merge->token != token)
          return;
        group.split_or_merge->phase = Phase::kSaving;
        announce();
        saver_.save_first(group);
      }));
  return {};
}

Result<> SplitMerge::choose_boundary(Group& group, partition::Command& command) {
  partition::Split split = partition::read_split(command.body);
  if (!split.at.empty()) return {};
  if (split.by_load) {
    split.at = partition::middle_of_load(group.load.sample, group.state.descriptor());
  } else {
    ASSIGN_OR_RETURN(split.at, partition::middle_of_bytes(engine_, group.state.descriptor()));
  }
  if (split.at.empty())
    return fail(ErrorCode::kInvalid,
                "no boundary divides the partition: a single key makes up most of it");
  command.body = partition::split_command(split).body;
  return {};
}

void SplitMerge::propose_when_saved(Group& group) {
  partition::Command& command = group.split_or_merge->command;
  Result<> ready = may_begin(group, command);
  const auto again = [this, &group, token = group.split_or_merge->token] {
    if (groups_.stopped() || !group.split_or_merge || group.split_or_merge->token != token) return;
    group.split_or_merge->phase = Phase::kSaving;
    saver_.save_first(group);
  };
  const auto choose = [&] { ready = choose_boundary(group, command); };
  if (ready && command.kind == partition::kSplit &&
      !disk_reads_.attempt(group.split_or_merge->misses, choose, again)) {
    group.split_or_merge->phase = Phase::kFetching;
    return;
  }
  if (!ready) return end(group, std::move(ready));
  group.split_or_merge->phase = Phase::kProposing;
  const bool has_ephemeral = group.ephemeral && command.kind != partition::kFreeze;
  const auto propose = [this, &group, has_ephemeral, token = group.split_or_merge->token] {
    if (!group.split_or_merge || group.split_or_merge->token != token) return;
    if (has_ephemeral && !group.state.has_whole_ephemeral())
      return end(group, fail(ErrorCode::kOverloaded,
                             "the partition's log does not take its ephemeral keys now"));
    if (auto proposed = proposer_.propose_now(group, group.split_or_merge->command, token);
        !proposed)
      return end(group, std::move(proposed));
    group.split_or_merge->at = group.writes.back().at.index;
  };
  has_ephemeral ? ephemeral_.write_to_log(group, propose) : propose();
}

// A command that was proposed is answered like any write.
void SplitMerge::end(Group& group, Result<> proposed) {
  const auto ended = std::exchange(group.split_or_merge, {});
  if (!ended) return;
  if (!ended->at) hooks_.on_write(ended->token, fail(std::move(proposed.error())));
  groups_.touch(group);
  // In a turn of its own, for an entry may be in the middle of being applied.
  host_.scheduler->post(groups_.guard([this, &group] {
    for (auto& [request, done] : std::exchange(group.ephemeral_requests, {}))
      ephemeral_.serve(std::move(request), std::move(done));
  }));
}

// Until meta records the child, only this log may be able to rebuild the child's state. So the log and the
// members stay. A removed node does not wait, because it receives no updates from meta.
bool SplitMerge::awaits_child(const Group& group) const {
  const partition::Descriptor& own = group.state.descriptor();
  if (own.generation == 1 || own.end.empty() || members_.is_removed()) return false;
  const auto& recorded = members_.placement_of(group.id).recorded;
  return !recorded || (recorded->generation <= own.generation && recorded->contains(own.end));
}

// No replica replays the log of an absorbed partition, so a crash of all replicas would lose its last events.
Result<> SplitMerge::flush_before_merge(PartitionId id) {
  constexpr Duration kWaitMax = Duration::seconds(2);  // the partition serves no request meanwhile
  Group& group = *groups_.find(id);
  if (!group.state.is_frozen() || MUTANT(merge_precedes_its_flush) || MUTANT(content_read_unsaved))
    return {};
  const auto mark = engine_.flushed().find(id);
  if (mark != engine_.flushed().end() && mark->second.index >= group.applied) return {};
  const Time now = host_.clock->now();
  if (!group.flushes_for_merge) group.flushes_for_merge = now;
  if (now - *group.flushes_for_merge >= kWaitMax) {
    SOMETIMES(merge_outruns_its_flush);
    return {};
  }
  if (!saver_.is_flushing()) saver_.start_flush();
  return fail(ErrorCode::kUnavailable, "the partition is being flushed before its merge");
}

bool SplitMerge::may_apply(Group& group, const partition::Descriptor& next) {
  if (group.unsaved_split || FAULT_POINT(reshape_waits)) return false;
  bool outdated = false;
  if (lifecycle_.claim(group, next, &outdated)) return true;
  if (!outdated) return false;
  // A later owner of the range has come to this node first. The replica skips the merge with a newer snapshot.
  SOMETIMES(merge_is_overtaken_on_a_node);
  host_.scheduler->post(groups_.guard([this, &group, applied = group.applied] {
    if (!groups_.stopped() && group.applied == applied) (void)installer_.reseed(group.id);
  }));
  return false;
}

// A child acknowledges entries before its first state is flushed. After a crash only the parent can make that state again,
// and the parent's leader may never speak to it again. The child's log proves that the split is committed.
void SplitMerge::recover_splits(Group& group) {
  if (MUTANT(crashed_split_not_replayed)) return;
  for (const auto& [child, split] : lifecycle_.range_owners().expected_children()) {
    if (split <= group.replica.status().commit || child_in(group.replica.entry(split)) != child)
      continue;
    SOMETIMES(split_is_recalled_by_its_child);
    group.replica.applied_before(split);
  }
}

bool SplitMerge::has_unfinished_split(const Group& group) {
  if (group.unsaved_split) return true;
  if (group.install || MUTANT(crashed_split_not_replayed)) return false;
  for (Index i = group.replica.status().commit; i > group.applied; i = i.prev())
    if (child_in(group.replica.entry(i))) return true;
  return false;
}

void SplitMerge::on_applied(Group& group, uint64_t generation_before, bool was_frozen) {
  if (group.split_or_merge && group.split_or_merge->at == group.applied) end(group, {});
  const partition::Descriptor& descriptor = group.state.descriptor();
  const bool has_other_range = descriptor.generation != generation_before;
  if (!has_other_range && group.state.is_frozen() == was_frozen) return;
  group.flushes_for_merge.reset();
  saver_.save_first(group);
  groups_.touch(group);
  hooks_.publish(RangeChanged{descriptor});
  if (const partition::Reshaped* done = group.state.reshaped(); done && done->is_split) {
    group.unsaved_split = *done;
    maintenance_.postpone_work();
    hooks_.publish(RangeChanged{done->right});
  }
  // The leader reloads the ephemeral store from the log, with the new range.
  if (has_other_range && group.ephemeral && !MUTANT(ephemeral_half_keeps_its_range)) {
    group.ephemeral.reset();
    if (auto left = std::exchange(group.ephemeral_transfer, {}); left && left->then)
      host_.scheduler->post(groups_.guard(std::move(left->then)));
  }
  if (group.replica.role() != raft::Role::kLeader) return;
  if (group.state.is_frozen() && group.begins_ephemeral) ephemeral_.close(group, being_merged());
  if (!group.unsaved_split && !MUTANT(absorbed_deadlines_unknown)) group.expiry.begin();
  group.load.sample.clear();
  hooks_.publish(ShapeChanged{});
  // The followers learn of the commit with this entry, and not with the next heartbeat.
  (void)group.replica.propose(host_.clock->now(), raft::EntryKind::kNoop, {});
}

void SplitMerge::on_state_saved(Group& group) {
  const bool leads = group.replica.role() == raft::Role::kLeader;
  if (std::exchange(group.saves_split, false)) {
    SplitSaved saved{*std::exchange(group.unsaved_split, {}), leads, group.id};
    lifecycle_.range_owners().split(group.claim.emplace(group.state.descriptor()),
                                    saved.split.right);
    hooks_.publish(std::move(saved));
    saver_.flush_soon();
  }
  if (leads && group.state.is_frozen()) publish_frozen(group);
  if (group.split_or_merge && group.split_or_merge->phase == Phase::kSaving &&
      !saver_.saves_first(group))
    propose_when_saved(group);
}

void SplitMerge::publish_frozen(const Group& group) {
  hooks_.publish(PartitionFrozen{group.state.descriptor()});
  maintenance_.check_transactions_soon();
}

}  // namespace kahuna::node
