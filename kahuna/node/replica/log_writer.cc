#include "kahuna/node/replica/log_writer.h"

#include <algorithm>
#include <utility>

#include "kahuna/node/api/meta.h"
#include "kahuna/node/replica/applier.h"
#include "kahuna/node/replica/disk_policy.h"
#include "kahuna/node/replica/ephemeral_stores.h"
#include "kahuna/node/replica/leader_transfer.h"
#include "kahuna/node/replica/split_merge.h"
#include "kahuna/node/replica/state_saver.h"
#include "runtime/probe.h"

namespace kahuna::node {

LogWriter::LogWriter(const GroupsPart& all) : GroupsPart(all) {
  journal_.set_memory([this](PartitionId id, Index index) { return held(id, index); });
}

void LogWriter::retry_full_disk() {
  const auto is_stalled = [](const auto& group) { return !group->stalled_persists.empty(); };
  if (journal_.has_room() && std::ranges::none_of(groups_, is_stalled))
    disk_.found_room(DiskWatch::Part::kJournal);
  disk_policy_.report_stall();
}

void LogWriter::persist(Group& group, const raft::Persist& persist) {
  if (!group.stalled_persists.empty()) {
    group.stalled_persists.push_back(persist);
    return;
  }
  raft::WriteId id = persist.id;
  PartitionId partition = group.id;
  const Index last = persist.entries.empty() ? Index() : persist.entries.back().index;
  const Time now = host_.clock->now();
  auto queued =
      FAULT_POINT(journal_refuses_an_append)
          ? Result<>(fail(ErrorCode::kOverloaded, "fault point"))
          : journal_.append(partition, persist, groups_.guard([this, partition, id, last, now] {
              on_persisted(partition, id, last, now);
            }));
  if (queued) {
    stalls_.begin(now);
    group.journaled_hard_state = persist.hard_state;
    if (!persist.entries.empty()) group.journaled = last;
    group.stages.reached(Stage::kQueued, last, now, groups_.counters.stages);
    return;
  }
  SOMETIMES(journal_refused_an_append);
  if (queued.error().code != ErrorCode::kOverloaded && queued.error().code != ErrorCode::kNoSpace) {
    return groups_.stop(queued.error());
  }
  group.stalled_persists.push_back(persist);
  if (queued.error().code == ErrorCode::kNoSpace)
    disk_.found_full(DiskWatch::Part::kJournal, queued.error().text);
  disk_policy_.report_stall();
  retry_soon();
}

void LogWriter::retry_soon() {
  if (!retry_timer_.is_pending())
    retry_timer_.start_after(kStallRetry, [this] { retry_stalled(); });
}

void LogWriter::on_persisted(PartitionId id, raft::WriteId write, Index last, Time began) {
  Group* group = groups_.find(id);
  const Time now = host_.clock->now();
  stalls_.end(began);
  groups_.counters.syncs.note(now - began);
  group->stages.reached(Stage::kWriting, last, journal_.statistics().batch_began,
                        groups_.counters.stages);
  group->stages.reached(Stage::kSynced, last, now, groups_.counters.stages);
  if (group->replica.role() == raft::Role::kLeader)
    slow_disk_.synced(began, group->replica.holds_up_since(), now);
  group->replica.persisted(now, write);
  groups_.touch(*group);
}

void LogWriter::retry_stalled() {
  if (groups_.stopped()) return;
  for (auto& group : groups_) {
    std::deque<raft::Persist> waiting;
    waiting.swap(group->stalled_persists);
    while (!waiting.empty()) {
      const raft::Persist next = std::move(waiting.front());
      waiting.pop_front();
      persist(*group, next);
      if (groups_.stopped()) return;
    }
  }
  saver_.retry_refused();
  if (!groups_.stopped() && !saver_.too_much_unsaved() && !MUTANT(stalled_entries_forgotten))
    applier_.apply_stalled();
  if (!groups_.stopped()) saver_.consider_save();
}

std::optional<raft::Entry> LogWriter::held(PartitionId id, Index index) const {
  const Group* group = groups_.find(id);
  // While the journal refuses appends, it may hold entries that the replica has replaced.
  if (groups_.stopped() || !group || !group->stalled_persists.empty()) return std::nullopt;
  auto entry = group->replica.durable_entry(index);
  if (entry && MUTANT(scrub_copies_positions_only))
    entry->kind = raft::EntryKind::kBase, entry->payload = Payload();
  return entry;
}

void LogWriter::cut_journal(Group& group, raft::LogPosition position, bool held, bool in_place) {
  bool journaled = held && position.index <= group.journaled;
  for (const raft::Persist& stalled : group.stalled_persists)
    if (!stalled.entries.empty() && stalled.entries.front().index <= position.index)
      journaled = false;
  journal_.release(group.id, position.index.prev());
  if (journaled) return;
  SOMETIMES(snapshot_cuts_the_journal);
  raft::Persist cut;  // completes nothing of the replica's
  cut.hard_state = group.journaled_hard_state;
  raft::Entry base;
  base.index = position.index;
  base.term = position.term;
  base.kind = raft::EntryKind::kBase;
  cut.entries.push_back(std::move(base));
  group.replica.copy_log(position.index, group.replica.status().last.index, cut.entries);
  if (in_place) {
    SOMETIMES(snapshot_joins_a_faulty_log);
    cut.restored = cut.entries.back().index;
  }
  if (group.stalled_persists.empty()) return persist(group, cut);
  for (raft::Persist& stalled : group.stalled_persists) stalled.entries.clear();
  group.stalled_persists.push_front(std::move(cut));
}

void LogWriter::release_flushed() {
  uint64_t total = 0;
  for (const auto& group : groups_) total += group->replica.log_bytes();
  uint64_t total_max = options_.log_keep_total_bytes;
  if (disk_policy_.health().is_full)
    total_max = std::min<uint64_t>(total_max, options_.journal.segment_bytes / 8);
  // Beyond the loop's limit, each log keeps the same part of itself.
  const auto keep_of = [&](const Group& group) {
    if (total <= total_max) return uint64_t{options_.log_keep_bytes};
    const double part = double(total_max) / double(total);
    return std::min<uint64_t>(options_.log_keep_bytes,
                              uint64_t(part * double(group.replica.log_bytes())));
  };
  const auto& marks = MUTANT(log_released_unflushed) ? engine_.applied() : engine_.flushed();
  for (auto& group : groups_) {
    auto mark = marks.find(group->id);
    if (mark == marks.end()) continue;
    if (!group->claim) {
      // A vacated replica keeps the end of its log, by which it votes.
      if (group->install->position == mark->second)
        group->replica.compact_vacant(mark->second.index);
      const Index base = std::min(mark->second.index, group->replica.status().base.index);
      if (base > group->released) journal_.release(group->id, (group->released = base).prev());
    }
    if (group->install) continue;
    Index upto =
        std::min(mark->second.index, std::max(group->trim, releasable(*group, keep_of(*group))));
    if (upto <= group->released || upto <= raft::kFoundingBase.index) continue;
    if (MUTANT(log_never_released)) continue;
    group->released = upto;
    journal_.release(group->id, upto.prev());  // the entry at `upto` stays: the base needs its term
    if (upto > group->trim) SOMETIMES(log_compacted_beyond_the_slowest);
    group->replica.release(upto);
    group->replica.compact(upto);
  }
}

// Returns the last entry that lagging replicas do not need. A replica that receives a snapshot continues
// behind it, so those entries stay unless the log is close to its limit.
Index LogWriter::releasable(const Group& group, uint64_t keep_bytes) {
  const Index last = group.replica.status().last.index;
  const Index by_count(last.value() - std::min<uint64_t>(last.value(), options_.log_keep_entries));
  const Index index = std::max(group.replica.before_last(keep_bytes), by_count);
  auto held = splits_.awaits_child(group) ? Index() : streams_.held(group.replica);
  if (!held || group.replica.log_bytes() > options_.raft.log_bytes_max / kLogShareKept)
    return index;
  return std::min(index, *held);
}

void LogWriter::transfer_if_slow(Group& group) {
  const auto since = group.replica.holds_up_since();
  if (!since || group.replica.transferring()) return;
  const Time now = host_.clock->now();
  const bool is_slow = slow_disk_.is_slow(*since, now) && slow_disk_.may_give_away(group.id, now);
  const bool has_store =
      group.ephemeral && !group.split_or_merge && !MUTANT(slow_disk_loses_ephemeral_keys);
  // After a whole election timeout the replica steps down, and that would lose the ephemeral store.
  if (!is_slow && !(has_store && now - *since > options_.raft.election_timeout_max / 2)) return;
  const auto target = group.replica.quicker_successor(now);
  // The oracle can close its window only after the reply to its last write (clock/oracle.h, ORC3).
  if (target && group.id == kMetaPartition && applier_.owes_replies()) return;
  if (!target || group.ephemeral_transfer) return;
  // The entry that opens the store has consumed the logged copy.
  if (group.begins_ephemeral && !group.ephemeral) return;
  const bool is_logged = has_store && ephemeral_.write_to_log_at_once(group);
  if ((!is_slow && !is_logged) || !transfers_.begin(group, *target)) return;
  SOMETIMES(node_gives_way_for_its_disk);
  slow_disk_.given_away(group.id, now);
  hooks_.publish(SlowDiskNotice{"partition " + std::to_string(group.id.value()) +
                                ": the disk of node '" + options_.name +
                                "' makes the others wait; another node is asked to lead"});
}

}  // namespace kahuna::node
