// The part of a driver in splits and merges (partition/reshape.h).
//
// The leader saves its state first, so that little is left to save between the entry and the child's first answer. Then
// it leaves its ephemeral half in the log, as for a new leader, and proposes the entry. Every replica saves the entry's
// effect at once. When the engine has a child's state, the child is born on the loop of its id (groups_tenancy.cc).
#include "kahuna/node/cluster/partition_map.h"
#include "kahuna/node/replica/groups_group.h"
#include "kahuna/partition/middle.h"
#include "kahuna/partition/reshape.h"
#include "runtime/probe.h"

namespace kahuna::node {

namespace {

// With more unsaved entries, all replicas save their states so long before a split.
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

// --- leading ---

Result<> Groups::may_begin_reshape(Group& group, const partition::Command& command) {
  const raft::Replica& replica = group.replica;
  if (!replica.can_serve() || !is_timely(group) || replica.transferring() || group.leaving ||
      group.begins_ephemeral || retired_)
    return fail(ErrorCode::kUnavailable,
                "the partition is changing its leader; try again in a moment");
  if (command.kind == partition::kAbsorb) return {};
  // A child begins with the members that are in force at the split.
  if (!replica.settled())
    return fail(ErrorCode::kUnavailable,
                "the partition's replicas are moving; try again in a moment");
  if (placement_of(group.id).recorded != group.state.descriptor())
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

Result<> Groups::begin_reshape(Group& group, const partition::Command& command, Token token) {
  if (group.reshaping)
    return fail(ErrorCode::kUnavailable, "the partition is being split or merged already");
  group.reshaping = {command, token};
  save_first(group);
  if (command.kind != partition::kSplit || group.state.unsaved_entries() <= kUnsavedAtASplitMax)
    return {};
  // The child needs a majority, so its first answer would wait for the followers' engines.
  SOMETIMES(split_is_announced);
  const auto announce = [this, &group] {
    (void)group.replica.propose(host_.clock->now(), raft::EntryKind::kNoop, {},
                                partition::kReshapeLevel);
    touch(group);
  };
  announce();
  group.reshaping->waits = true;
  host_.clock->call_at(host_.clock->now() + kSplitNotice, guarded([this, &group, token, announce] {
                         if (stopped_ || !group.reshaping || group.reshaping->token != token)
                           return;
                         group.reshaping->waits = false;
                         announce();
                         save_first(group);
                       }));
  return {};
}

Result<> Groups::choose_boundary(Group& group, partition::Command& command) {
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

// The state is saved.
void Groups::go_on_reshaping(Group& group) {
  partition::Command& command = group.reshaping->command;
  Result<> ready = may_begin_reshape(group, command);
  if (ready && command.kind == partition::kSplit) ready = choose_boundary(group, command);
  if (!ready) return end_reshape(group, std::move(ready));
  group.reshaping->saves = false;
  const bool leaves = group.ephemeral && command.kind != partition::kFreeze;
  const auto propose = [this, &group, leaves, token = group.reshaping->token] {
    if (!group.reshaping || group.reshaping->token != token) return;
    if (leaves && !group.state.has_whole_ephemeral())
      return end_reshape(group, fail(ErrorCode::kOverloaded,
                                     "the partition's log does not take its ephemeral keys now"));
    if (auto proposed = propose_now(group, group.reshaping->command, token); !proposed)
      return end_reshape(group, std::move(proposed));
    group.reshaping->at = group.writes.back().at.index;
  };
  leaves ? leave_ephemeral(group, propose) : propose();
}

// A command that was proposed is answered like any write.
void Groups::end_reshape(Group& group, Result<> proposed) {
  const auto ended = std::exchange(group.reshaping, {});
  if (!ended) return;
  if (!ended->at) hooks_.on_write(ended->token, fail(std::move(proposed.error())));
  touch(group);
  // In a turn of its own, for an entry may be in the middle of being applied.
  host_.scheduler->post(guarded([this, &group] {
    for (auto& [request, done] : std::exchange(group.ephemeral_requests, {}))
      serve_ephemeral(std::move(request), std::move(done));
  }));
}

// Until meta has the child on record, only this partition's log may be able to give the child's replicas their state. So the
// log is kept, and the members stay. A node that was removed does not wait, since it hears from meta no more.
bool Groups::awaits_child(const Group& group) const {
  const partition::Descriptor& own = group.state.descriptor();
  if (own.generation == 1 || own.end.empty() || !unplaced_.wanted.voters.empty()) return false;
  const auto& recorded = placement_of(group.id).recorded;
  return !recorded || (recorded->generation <= own.generation && recorded->contains(own.end));
}

// Nobody replays the log of an absorbed partition, so a crash of all replicas would lose its last events.
Result<> Groups::flush_before_merge(PartitionId id) {
  constexpr Duration kWaitMax = Duration::seconds(2);  // the partition serves nobody meanwhile
  Group& group = *find(id);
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
  if (!flushing_) start_flush();
  return fail(ErrorCode::kUnavailable, "the partition is being flushed before its merge");
}

// --- applying ---

bool Groups::may_reshape(Group& group, const partition::Descriptor& next) {
  if (group.unborn || FAULT_POINT(reshape_waits)) return false;
  bool outdated = false;
  if (claim(group, next, &outdated)) return true;
  if (!outdated) return false;
  // A later owner of the range has come to this node first. The replica skips the merge by way of a newer state.
  SOMETIMES(merge_is_overtaken_on_a_node);
  host_.scheduler->post(guarded([this, &group, applied = group.applied] {
    if (!stopped_ && group.applied == applied) (void)reseed(group.id);
  }));
  return false;
}

// A child acknowledges entries before its first state is flushed. After a crash only the parent can make that state again,
// and the parent's leader may never speak to it again. The child's log proves that the split is committed.
void Groups::recall_splits(Group& group) {
  if (MUTANT(crashed_split_not_replayed)) return;
  for (const auto& [child, split] : holdings_->expected_births()) {
    if (split <= group.replica.status().commit || child_in(group.replica.entry(split)) != child)
      continue;
    SOMETIMES(split_is_recalled_by_its_child);
    group.replica.applied_before(split);
  }
}

// Such a replica keeps its state until the child has its own.
bool Groups::owes_a_birth(const Group& group) {
  if (group.unborn) return true;
  if (group.install || MUTANT(crashed_split_not_replayed)) return false;
  for (Index i = group.replica.status().commit; i > group.applied; i = i.prev())
    if (child_in(group.replica.entry(i))) return true;
  return false;
}

// After each entry.
void Groups::reshaped(Group& group, uint64_t generation_before, bool was_frozen) {
  if (group.reshaping && group.reshaping->at == group.applied) end_reshape(group, {});
  const partition::Descriptor& descriptor = group.state.descriptor();
  const bool has_other_range = descriptor.generation != generation_before;
  if (!has_other_range && group.state.is_frozen() == was_frozen) return;
  group.flushes_for_merge.reset();
  save_first(group);
  touch(group);
  tell_described(descriptor);
  if (const partition::Reshaped* done = group.state.reshaped(); done && done->is_split) {
    group.unborn = *done;
    postpone_work();
    tell_described(done->right);
  }
  // The half that was left is taken over with the new range.
  if (has_other_range && group.ephemeral && !MUTANT(ephemeral_half_keeps_its_range)) {
    group.ephemeral.reset();
    if (auto left = std::exchange(group.leaving, {}); left && left->then)
      host_.scheduler->post(guarded(std::move(left->then)));
  }
  if (group.replica.role() != raft::Role::kLeader) return;
  if (group.state.is_frozen() && group.begins_ephemeral) fail_ephemeral(group, being_merged());
  if (!group.unborn && !MUTANT(absorbed_deadlines_unknown)) group.expiry.begin();
  group.load.sample.clear();
  hooks_.tell([](ReplicaNews& news) { news.on_shape(); });
  // The followers hear of the commit with this entry, and not with the next heartbeat.
  (void)group.replica.propose(host_.clock->now(), raft::EntryKind::kNoop, {});
}

// The engine has taken a batch with the group's state.
void Groups::reshape_saved(Group& group) {
  const bool leads = group.replica.role() == raft::Role::kLeader;
  if (std::exchange(group.unborn_saving, false)) {
    Birth birth{*std::exchange(group.unborn, {}), leads, group.id};
    holdings_->split(group.claim.emplace(group.state.descriptor()), birth.split.right);
    hooks_.tell(
        [birth = std::move(birth)](ReplicaNews& news) mutable { news.on_born(std::move(birth)); });
    flush_soon();
  }
  if (leads && group.state.is_frozen()) tell_frozen(group);
  const bool saves_again = std::ranges::find(save_first_, &group) != save_first_.end();
  if (group.reshaping && group.reshaping->saves && !group.reshaping->waits && !saves_again)
    go_on_reshaping(group);
}

// --- news for the home loop ---

void Groups::tell_applied(const Group& group, const raft::Entry& entry) {
  if (entry.kind != raft::EntryKind::kCommand && group.replica.role() == raft::Role::kLeader)
    hooks_.tell([](ReplicaNews& news) { news.on_shape(); });
  if (group.id != kMetaPartition) return;
  for (const auto& change : group.state.changed())
    if (std::string key = partition::key_of(change.position);
        key.starts_with(PartitionMap::kKeyPrefix))
      hooks_.tell([key = std::move(key)](ReplicaNews& news) { news.on_map_record(key); });
}

void Groups::tell_frozen(const Group& group) {
  hooks_.tell([frozen = group.state.descriptor()](ReplicaNews& news) { news.on_frozen(frozen); });
  tend_soon();
}

void Groups::tell_described(const partition::Descriptor& descriptor) {
  hooks_.tell([descriptor](ReplicaNews& news) { news.on_described(descriptor); });
}

}  // namespace kahuna::node
