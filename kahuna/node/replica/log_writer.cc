#include "kahuna/node/replica/log_writer.h"

#include <algorithm>
#include <utility>

#include "runtime/probe.h"

namespace kahuna::node {

void LogWriter::retry_full_disk() {
  const auto is_stalled = [](const auto& group) { return !group->log->refused.empty(); };
  if (journal_.has_room() && std::ranges::none_of(groups_, is_stalled))
    disk_.found_room(DiskWatch::Part::kJournal);
}

void LogWriter::persist(Group& group, const raft::Persist& persist) {
  if (!own(group).refused.empty()) {
    own(group).refused.push_back(persist);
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
    stalls_.begin(DiskOperation::kLogWrite, now);
    own(group).journaled_hard_state = persist.hard_state;
    if (!persist.entries.empty()) own(group).journaled = last;
    groups_.reached(group, Stage::kQueued, last, now);
    return;
  }
  SOMETIMES(journal_refused_an_append);
  own(group).refused.push_back(persist);
  on_refused(queued.error());
}

void LogWriter::on_refused(const Error& error) {
  if (groups_.stopped()) return;
  if (error.code != ErrorCode::kOverloaded && error.code != ErrorCode::kNoSpace)
    return groups_.stop(error);
  stalls_.set_error(DiskOperation::kLogWrite, error.text);
  if (error.code == ErrorCode::kNoSpace) disk_.found_full(DiskWatch::Part::kJournal, error.text);
  on_refused_();
}

void LogWriter::on_persisted(PartitionId id, raft::WriteId write, Index last, Time began) {
  Group* group = groups_.find(id);
  const Time now = host_.clock->now();
  stalls_.end(DiskOperation::kLogWrite, began);
  groups_.counters().syncs.note(now - began);
  groups_.reached(*group, Stage::kWriting, last, journal_.statistics().batch_began);
  groups_.reached(*group, Stage::kSynced, last, now);
  if (group->replica.role() == raft::Role::kLeader)
    slow_disk_.synced(began, group->replica.holds_up_since(), now);
  group->replica.persisted(now, write);
  groups_.touch(*group);
}

void LogWriter::retry_refused() {
  if (groups_.stopped()) return;
  stalls_.set_error(DiskOperation::kLogWrite, "");
  for (auto& group : groups_) {
    LazyDeque<raft::Persist> waiting;
    waiting.swap(own(*group).refused);
    while (!waiting.empty()) {
      const raft::Persist next = std::move(waiting.front());
      waiting.pop_front();
      persist(*group, next);
      if (groups_.stopped()) return;
    }
  }
}

std::optional<raft::Entry> LogWriter::held(PartitionId id, Index index) const {
  const Group* group = groups_.find(id);
  // While the journal refuses appends, it may hold entries that the replica has replaced.
  if (groups_.stopped() || !group || !group->log->refused.empty()) return std::nullopt;
  auto entry = group->replica.durable_entry(index);
  return entry;
}

void LogWriter::cut_journal(Group& group, raft::LogPosition position, bool held, bool in_place) {
  bool journaled = held && position.index <= own(group).journaled;
  for (const raft::Persist& stalled : own(group).refused)
    if (!stalled.entries.empty() && stalled.entries.front().index <= position.index)
      journaled = false;
  journal_.release(group.id, position.index.prev());
  if (journaled) return;
  SOMETIMES(snapshot_cuts_the_journal);
  raft::Persist cut;  // completes nothing of the replica's
  cut.hard_state = own(group).journaled_hard_state;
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
  if (own(group).refused.empty()) return persist(group, cut);
  for (raft::Persist& stalled : own(group).refused) stalled.entries.clear();
  own(group).refused.push_front(std::move(cut));
}

void LogWriter::release_flushed(bool is_short_of_room) {
  uint64_t total = 0;
  for (const auto& group : groups_) total += group->replica.log_bytes();
  uint64_t total_max = options_.log_keep_total_bytes;
  if (is_short_of_room)
    total_max = std::min<uint64_t>(total_max, options_.journal.segment_bytes / 8);
  // Beyond the loop's limit, each log keeps the same part of itself.
  const auto keep_of = [&](const Group& group) {
    if (total <= total_max) return uint64_t{options_.log_keep_bytes};
    const double part = double(total_max) / double(total);
    return std::min<uint64_t>(options_.log_keep_bytes,
                              uint64_t(part * double(group.replica.log_bytes())));
  };
  const auto& marks = engine_.flushed();
  for (auto& group : groups_) {
    auto mark = marks.find(group->id);
    if (mark == marks.end()) continue;
    if (!group->claim) {
      // A vacated replica keeps the end of its log, by which it votes.
      if (group->install->position == mark->second)
        group->replica.compact_vacant(mark->second.index);
      const Index base = std::min(mark->second.index, group->replica.status().base.index);
      if (base > own(*group).released)
        journal_.release(group->id, (own(*group).released = base).prev());
    }
    if (group->install) continue;
    Index upto = std::min(mark->second.index,
                          std::max(own(*group).trim, releasable(*group, keep_of(*group), total)));
    if (upto <= own(*group).released || upto <= raft::kFoundingBase.index) continue;
    CHECK_LE(upto, engine_.flushed().at(group->id).index);  // G5
    own(*group).released = upto;
    journal_.release(group->id, upto.prev());  // the entry at `upto` stays: the base needs its term
    if (upto > own(*group).trim) SOMETIMES(log_compacted_beyond_the_slowest);
    group->replica.release(upto);
    group->replica.compact(upto);
  }
}

// Returns the last entry that lagging replicas do not need. A replica that receives a snapshot continues
// behind it, so those entries stay unless this log or all logs of the loop, with `total_bytes`, are too large.
Index LogWriter::releasable(const Group& group, uint64_t keep_bytes, uint64_t total_bytes) {
  const Index last = group.replica.status().last.index;
  const Index by_count(last.value() - std::min<uint64_t>(last.value(), options_.log_keep_entries));
  const Index index = std::max(group.replica.before_last(keep_bytes), by_count);
  auto held = placements_.awaits_child(group) ? Index() : streams_.held(group.replica);
  if (!held || total_bytes > options_.snapshot_log_bytes ||
      group.replica.log_bytes() > options_.raft.log_bytes_max / kLogShareKept)
    return index;
  return std::min(index, *held);
}

}  // namespace kahuna::node
