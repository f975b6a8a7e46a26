#include "kahuna/node/replica/split_merge.h"

#include <utility>

#include "kahuna/node/replica/state/load_meter.h"
#include "kahuna/partition/indexes/middle.h"
#include "kahuna/partition/state/split_merge.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

using Phase = SplitOrMerge::Phase;

// With more unsaved entries, the followers get kSplitNotice to save their states before a split.
constexpr size_t kUnsavedAtASplitMax = 256;
constexpr Duration kSplitNotice = Duration::millis(250);

bool is_under_way(const Group& group, Token token) {
  return group.leadership && group.leadership->split_or_merge &&
         group.leadership->split_or_merge->token == token;
}

}  // namespace

Result<> SplitMerge::may_begin(Group& group, const partition::Command& command) {
  const raft::Replica& replica = group.replica;
  if (!replica.can_serve() || !proposer_.has_timestamp(group) || replica.transferring() ||
      group.leadership->ephemeral->transfer || group.leadership->ephemeral->begins ||
      group.leadership->ephemeral->is_opening() || groups_.is_retired())
    return fail(ErrorCode::kUnavailable,
                "the partition is changing its leader; try again in a moment");
  if (command.kind == partition::kAbsorb) return {};
  // A child begins with the members that are in force at the split.
  if (!replica.settled())
    return fail(ErrorCode::kUnavailable,
                "the partition's replicas are moving; try again in a moment");
  if (placements_.of(group.id).recorded != group.state.descriptor())
    return fail(ErrorCode::kUnavailable,
                "the partition's last split or merge is not on record yet; try again in a moment");
  if (command.kind == partition::kSplit) return {};
  if (group.leadership->ephemeral->store ? !group.leadership->ephemeral->store->empty()
                                         : group.state.has_whole_ephemeral())
    return fail(ErrorCode::kInvalid,
                "the partition has ephemeral keys or locks, which a merge would lose");
  ASSIGN_OR_RETURN(const bool is_small, group.state.is_smaller_than(options_.value_bytes_max));
  if (is_small) return {};
  return fail(ErrorCode::kTooLarge, "a partition is merged only when it holds at most " +
                                        std::to_string(options_.value_bytes_max) +
                                        " bytes, earlier versions included");
}

Result<> SplitMerge::begin(Group& group, const partition::Command& command, Token token) {
  RETURN_IF_ERROR(proposer_.admit(group, command));
  if (own(group))
    return fail(ErrorCode::kUnavailable, "the partition is being split or merged already");
  own(group) = {command, token};
  saver_.save_first(group);
  if (command.kind != partition::kSplit) return {};
  if (group.state.unsaved_entries() <= kUnsavedAtASplitMax && !FAULT_POINT(split_is_announced))
    return {};
  // The child needs a majority, so its first answer would wait for the followers' engines.
  SOMETIMES(split_is_announced);
  const auto announce = [this, &group] {
    (void)group.replica.propose(host_.clock->now(), raft::EntryKind::kNoop, {}, kOldestLiveLevel);
    groups_.touch(group);
  };
  announce();
  own(group)->phase = Phase::kAnnounced;
  host_.clock->call_at(host_.clock->now() + kSplitNotice,
                       groups_.guard([this, &group, token, announce] {
                         if (groups_.stopped() || !is_under_way(group, token)) return;
                         own(group)->phase = Phase::kSaving;
                         announce();
                         saver_.save_first(group);
                       }));
  return {};
}

Result<> SplitMerge::choose_boundary(Group& group, partition::Command& command) {
  partition::Split split = partition::read_split(command.body);
  if (!split.at.empty()) return {};
  if (split.by_load) {
    split.at = partition::middle_of_load(group.load->sample, group.state.descriptor());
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
  partition::Command& command = own(group)->command;
  Result<> ready = may_begin(group, command);
  const auto again = [this, &group, token = own(group)->token] {
    if (groups_.stopped() || !is_under_way(group, token)) return;
    own(group)->phase = Phase::kSaving;
    saver_.save_first(group);
  };
  const auto choose = [&] { ready = choose_boundary(group, command); };
  if (ready && command.kind == partition::kSplit &&
      !disk_reads_.attempt(own(group)->misses, choose, again)) {
    own(group)->phase = Phase::kFetching;
    return;
  }
  if (!ready) return end(group, std::move(ready));
  own(group)->phase = Phase::kProposing;
  const bool has_ephemeral =
      group.leadership->ephemeral->store && command.kind != partition::kFreeze;
  const auto propose = [this, &group, token = own(group)->token](Result<> logged) {
    if (!is_under_way(group, token)) return;
    if (!logged) return end(group, std::move(logged));
    proposer_.propose_last_commands(group);
    const auto entry = proposer_.propose_now(group, own(group)->command, token);
    if (!entry) return end(group, fail(entry.error()));
    own(group)->at = *entry;
  };
  has_ephemeral ? ephemeral_.write_to_log(group, propose) : propose({});
}

// A command that was proposed is answered like any write.
void SplitMerge::end(Group& group, Result<> proposed) {
  const auto ended = std::exchange(own(group), {});
  if (!ended) return;
  if (!ended->at) hooks_.on_write(ended->token, fail(std::move(proposed.error())));
  groups_.touch(group);
  // In a turn of its own, for an entry may be in the middle of being applied.
  host_.scheduler->post(groups_.guard([this, &group] { ephemeral_.serve_waiting(group); }));
}

// No replica replays the log of an absorbed partition, so a crash of all replicas would lose its last events.
Result<> SplitMerge::flush_before_merge(PartitionId id) {
  constexpr Duration kWaitMax = Duration::seconds(2);  // the partition serves no request meanwhile
  Group& group = *groups_.find(id);
  if (!group.state.is_frozen()) return {};
  const auto mark = engine_.flushed().find(id);
  if (mark != engine_.flushed().end() && mark->second.index >= group.applied()) return {};
  const Time now = host_.clock->now();
  if (!group.flushes_for_merge) group.flushes_for_merge.own_ = now;
  if (now - *group.flushes_for_merge >= kWaitMax) {
    SOMETIMES(merge_outruns_its_flush);
    return {};
  }
  if (!saver_.is_flushing()) saver_.start_flush();
  return fail(ErrorCode::kUnavailable, "the partition is being flushed before its merge");
}

void SplitMerge::on_applied(Group& group, uint64_t generation_before, bool was_frozen) {
  if (group.leadership && own(group) && own(group)->at == group.applied()) end(group, {});
  const partition::Descriptor& descriptor = group.state.descriptor();
  const bool has_other_range = descriptor.generation != generation_before;
  if (!has_other_range && group.state.is_frozen() == was_frozen) return;
  group.flushes_for_merge.own_.reset();
  saver_.save_first(group);
  groups_.touch(group);
  groups_.publish(RangeChanged{descriptor});
  if (const partition::RangeChange* done = group.state.range_change(); done && done->is_split) {
    group.unsaved_split.own_ = *done;
    maintenance_.postpone_work();
    groups_.publish(RangeChanged{done->right});
  }
  if (has_other_range) ephemeral_.on_new_range(group);
  if (!group.leads()) return;
  if (group.state.is_frozen() && group.leadership->ephemeral->begins)
    ephemeral_.close(group, being_merged());
  if (!group.unsaved_split) maintenance_.reload_deadlines(group);
  LoadMeter::forget_keys(group);
  groups_.publish(ShapeChanged{});
  // The followers learn of the commit with this entry, and not with the next heartbeat.
  (void)group.replica.propose(host_.clock->now(), raft::EntryKind::kNoop, {});
}

void SplitMerge::on_state_saved(Group& group, bool has_split) {
  const bool leads = group.replica.role() == raft::Role::kLeader;
  if (has_split) {
    SplitSaved saved{*std::exchange(group.unsaved_split.own_, {}), leads, group.id};
    claims_.split(group, saved.split.right);
    groups_.publish(std::move(saved));
    saver_.flush_soon();
  }
  if (leads && group.state.is_frozen()) maintenance_.publish_frozen(group);
  if (group.leadership && own(group) && own(group)->phase == Phase::kSaving &&
      !saver_.saves_first(group))
    propose_when_saved(group);
}

}  // namespace kahuna::node
