#include "kahuna/node/replica/applier.h"

#include <algorithm>
#include <utility>

#include "kahuna/node/api/meta.h"
#include "kahuna/node/cluster/partition_map.h"
#include "kahuna/node/replica/ephemeral_stores.h"
#include "kahuna/node/replica/log_writer.h"
#include "kahuna/node/replica/maintenance.h"
#include "kahuna/node/replica/proposer.h"
#include "kahuna/node/replica/read_index.h"
#include "kahuna/node/replica/split_merge.h"
#include "kahuna/node/replica/state_saver.h"
#include "kahuna/partition/kinds.h"
#include "kahuna/partition/redis_keys.h"
#include "kahuna/partition/reshape.h"
#include "runtime/check.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {
constexpr size_t kPrefetchedMax = 512;  // entries at a time
}  // namespace

void Applier::take(Group& group, std::vector<raft::Entry>& entries) {
  const bool defers = may_defer(group, entries);
  if (!defers && !group.is_deferred) return apply(group, entries);
  std::ranges::move(entries, std::back_inserter(group.stalled_entries));
  if (!defers) return apply_waiting(group);
  if (!std::exchange(group.is_deferred, true)) deferred_.push_back(&group);
  if (!deferred_timer_.is_pending())
    deferred_timer_.start_after(options_.follower_apply_delay, [this] { apply_deferred(); });
}

// Only watches wait for the commands of a follower. Other entries, such as the announcement of a split, are urgent,
// and so are those that follow them.
bool Applier::may_defer(Group& group, const std::vector<raft::Entry>& entries) {
  const Time now = host_.clock->now();
  if (std::ranges::any_of(entries,
                          [](const auto& each) { return each.kind != raft::EntryKind::kCommand; }))
    group.defers_from = now + options_.raft.election_timeout_min;
  return group.replica.role() == raft::Role::kFollower && group.id != kMetaPartition &&
         now >= group.defers_from && options_.follower_apply_delay > Duration();
}

void Applier::apply_waiting(Group& group) {
  group.is_deferred = false;
  if (group.is_fetching) return;
  std::vector<raft::Entry> entries;
  entries.swap(group.stalled_entries);
  apply(group, entries);
  constexpr size_t kKeptEntriesMax = 64;
  if (entries.capacity() <= kKeptEntriesMax) use_again(group.stalled_entries, entries);
}

void Applier::apply_deferred() {
  for (Group* group : std::exchange(deferred_, {})) {
    SOMETIMES(follower_applies_later);
    if (groups_.stopped()) return;
    apply_waiting(*group);
    groups_.touch(*group);  // the turn's end finishes the pass
  }
}

void Applier::apply(Group& group, std::vector<raft::Entry>& entries) {
  size_t next = 0;
  if (group.stalled_entries.empty() && !group.is_fetching) {
    if (MUTANT(apply_out_of_order) && entries.size() >= 2) std::swap(entries[0], entries[1]);
    for (size_t ready = 0; next < entries.size() && !saver_.too_much_unsaved(); ++next) {
      if (next == ready) ready += prefetch(group, std::span(entries).subspan(next));
      if (next == ready) break;
      const bool applied = apply_one(group, entries[next]);
      if (groups_.stopped()) return;
      if (!applied) break;
    }
  }
  if (next > 0) {
    group.stages.reached(Stage::kApplied, group.applied, host_.clock->now(),
                         groups_.counters.stages);
    if (std::find(applied_.begin(), applied_.end(), &group) == applied_.end())
      applied_.push_back(&group);
    saver_.on_applied(group);
  }
  if (next == entries.size()) return;
  SOMETIMES(apply_waits_for_the_engine);
  apply_stalled_ = true;
  group.stalled_entries.insert(
      group.stalled_entries.end(),
      std::make_move_iterator(entries.begin() + static_cast<ptrdiff_t>(next)),
      std::make_move_iterator(entries.end()));
}

size_t Applier::prefetch(Group& group, std::span<const raft::Entry> entries) {
  // A repeated attempt takes no newer entries, whose keys would make the older ones wait again.
  if (group.fetch_misses == 0) group.fetched_entries = std::min(kPrefetchedMax, entries.size());
  entries = entries.first(std::min(group.fetched_entries, entries.size()));
  group.is_fetching = !disk_reads_.attempt(
      group.fetch_misses,
      [&] {
        for (const raft::Entry& entry : entries) group.state.prefetch(entry);
      },
      [this, &group] {
        group.is_fetching = false;
        apply_stalled_ = !MUTANT(fetched_entries_forgotten);
        if (!groups_.stopped()) apply_stalled();
      });
  if (group.is_fetching) SOMETIMES(apply_waits_for_its_keys);
  return group.is_fetching ? 0 : entries.size();
}

bool Applier::apply_one(Group& group, const raft::Entry& entry) {
  if (!MUTANT(apply_out_of_order)) CHECK_EQ(entry.index, group.applied.next());
  const size_t unsaved = group.state.unsaved_bytes(), entries = group.state.unsaved_entries();
  const uint64_t generation = group.state.descriptor().generation;
  const bool was_frozen = group.state.is_frozen();
  auto reply = group.state.apply(entry);
  if (!reply) {
    saver_.await_batch();
    reply.error().code == ErrorCode::kInUse ? log_.retry_soon()
                                            : groups_.engine_failed(reply.error());
    return false;
  }
  group.applied = std::max(group.applied, entry.index);
  saver_.count(group.state.unsaved_entries() - entries, group.state.unsaved_bytes() - unsaved);
  proposer_.observe({reply->stamp, reply->version});
  events_.add(group.id, entry.index, group.state);
  if (group.replica.role() == raft::Role::kLeader) {
    for (const auto& change : group.state.changed()) {
      group.expiry.changed(entry.index, change);
      if (change.value.starts_with(partition::kCollectionBegin))
        hooks_.publish(CollectionWritten{partition::key_of(change.position)});
    }
    if (!group.expiry.is_named(entry.index))
      maintenance_.pace.on_writes(group.state.changed().size(), host_.clock->now());
    group.expiry.applied(entry.index);
    proposer_.note_versions(group, group.state.descriptor().generation != generation);
    if (!group.state.transactions().empty()) maintenance_.check_transactions_soon();
    ephemeral_.on_applied(group, entry.index);
  } else {
    (void)group.state.take_ephemeral();
  }
  if (observer_) observer_->on_apply(self_, group.id, entry, *reply, group.state);
  while (!group.writes.empty() && group.writes.front().at.index <= entry.index) {
    const auto& write = group.writes.front();
    // proposer_.fail_writes() comes before another leader's entry is durable here.
    CHECK_EQ(write.at.index, entry.index);
    CHECK_EQ(write.at.term, entry.term);
    answers_.push_back({write.token, *reply});
    if (reply->outcome == partition::Outcome::kBlocked)
      answers_.back().reply.body = refused_body(reply->body, entry.payload.view());
    group.writes.pop_front();
  }
  // Such an entry announces a split (SplitMerge::begin).
  if (entry.kind == raft::EntryKind::kNoop && entry.level >= partition::kReshapeLevel)
    saver_.save_first(group);
  splits_.on_applied(group, generation, was_frozen);
  publish_applied(group, entry);
  return true;
}

void Applier::finish_applied() {
  std::vector<Group*> groups;
  groups.swap(applied_);
  for (Group* group : groups) {
    group->replica.applied(group->applied);
    reads_.release_reads(*group);
    if (!group->state.is_derived()) maintenance_.work_soon();
    if (group->replica.has_ready()) groups_.touch(*group);
    if (group->id == kMetaPartition) hooks_.publish(MetaApplied{});
  }
  use_again(applied_, groups);
  std::vector<Answer> answers;
  answers.swap(answers_);
  for (const Answer& answer : answers) hooks_.on_write(answer.token, answer.reply);
  events_.notify_watchers();
  use_again(answers_, answers);
}

void Applier::apply_stalled() {
  if (!std::exchange(apply_stalled_, false)) return;
  for (auto& group : groups_) {
    if (group->stalled_entries.empty() || group->is_fetching) continue;
    apply_waiting(*group);
    if (groups_.stopped()) return;
    groups_.touch(*group);  // the entries may have set an earlier deadline
  }
  finish_applied();
}

void Applier::publish_applied(const Group& group, const raft::Entry& entry) {
  if (entry.kind != raft::EntryKind::kCommand && group.replica.role() == raft::Role::kLeader)
    hooks_.publish(ShapeChanged{});
  if (group.id != kMetaPartition) return;
  for (const auto& change : group.state.changed())
    if (std::string key = partition::key_of(change.position);
        key.starts_with(PartitionMap::kKeyPrefix))
      hooks_.publish(MapRecordWritten{std::move(key)});
}

}  // namespace kahuna::node
