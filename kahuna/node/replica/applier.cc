#include "kahuna/node/replica/applier.h"

#include <algorithm>
#include <utility>

#include "kahuna/node/api/meta.h"
#include "runtime/check.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {
constexpr size_t kPrefetchedMax = 512;  // entries at a time
}  // namespace

void Applier::take(Group& group, std::vector<raft::Entry>& entries) {
  const bool defers = may_defer(group, entries);
  if (!defers && !own(group).is_deferred) return apply(group, entries);
  std::ranges::move(entries, std::back_inserter(own(group).waiting));
  if (!defers) return apply_waiting(group);
  if (!std::exchange(own(group).is_deferred, true)) deferred_.push_back(&group);
  if (!deferred_timer_.is_pending())
    deferred_timer_.start_after(options_.follower_apply_delay, [this] { apply_deferred(); });
}

// Only watches wait for the commands of a follower. Other entries, such as the announcement of a split, are urgent,
// and so are those that follow them.
bool Applier::may_defer(Group& group, const std::vector<raft::Entry>& entries) {
  const Time now = host_.clock->now();
  if (std::ranges::any_of(entries,
                          [](const auto& each) { return each.kind != raft::EntryKind::kCommand; }))
    own(group).defers_from = now + options_.raft.election_timeout_min;
  return group.replica.role() == raft::Role::kFollower && group.id != kMetaPartition &&
         now >= own(group).defers_from && options_.follower_apply_delay > Duration();
}

void Applier::apply_waiting(Group& group) {
  own(group).is_deferred = false;
  if (own(group).is_fetching) return;
  std::vector<raft::Entry> entries;
  entries.swap(own(group).waiting);
  apply(group, entries);
  constexpr size_t kKeptEntriesMax = 64;
  if (entries.capacity() <= kKeptEntriesMax) use_again(own(group).waiting, entries);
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
  if (own(group).waiting.empty() && !own(group).is_fetching) {
    for (size_t ready = 0; next < entries.size() && listener_.has_room(); ++next) {
      if (next == ready) ready += prefetch(group, std::span(entries).subspan(next));
      if (next == ready) break;
      const bool applied = apply_one(group, entries[next]);
      if (groups_.stopped()) return;
      if (!applied) break;
    }
  }
  if (next > 0) {
    groups_.reached(group, Stage::kApplied, group.applied(), host_.clock->now());
    if (std::find(applied_.begin(), applied_.end(), &group) == applied_.end())
      applied_.push_back(&group);
    listener_.on_unsaved(group);
  }
  if (next == entries.size()) return;
  SOMETIMES(apply_waits_for_the_engine);
  apply_stalled_ = true;
  own(group).waiting.insert(own(group).waiting.end(),
                            std::make_move_iterator(entries.begin() + static_cast<ptrdiff_t>(next)),
                            std::make_move_iterator(entries.end()));
}

size_t Applier::prefetch(Group& group, std::span<const raft::Entry> entries) {
  // A repeated attempt takes no newer entries, whose keys would make the older ones wait again.
  if (own(group).fetch_misses == 0)
    own(group).fetched_entries = std::min(kPrefetchedMax, entries.size());
  entries = entries.first(std::min(own(group).fetched_entries, entries.size()));
  own(group).is_fetching = !disk_reads_.attempt(
      own(group).fetch_misses,
      [&] {
        for (const raft::Entry& entry : entries) group.state.prefetch(entry);
      },
      [this, &group] {
        own(group).is_fetching = false;
        apply_stalled_ = true;
        if (!groups_.stopped()) listener_.on_keys_fetched();
      });
  if (own(group).is_fetching) SOMETIMES(apply_waits_for_its_keys);
  return own(group).is_fetching ? 0 : entries.size();
}

bool Applier::apply_one(Group& group, const raft::Entry& entry) {
  CHECK_EQ(entry.index, group.applied().next());
  CHECK(!group.install);  // G6
  const Before before{group.state.unsaved_entries(), group.state.unsaved_bytes(),
                      group.state.descriptor().generation, group.state.is_frozen()};
  const auto reply = group.state.apply(entry);
  if (!reply) {
    reply.error().code == ErrorCode::kInUse ? listener_.on_range_in_use()
                                            : groups_.engine_failed(reply.error());
    return false;
  }
  own(group).applied = std::max(group.applied(), entry.index);
  listener_.on_applied(group, entry, *reply, before);
  return true;
}

bool Applier::apply_stalled() {
  if (!std::exchange(apply_stalled_, false)) return false;
  for (auto& group : groups_) {
    if (own(*group).waiting.empty() || own(*group).is_fetching) continue;
    apply_waiting(*group);
    if (groups_.stopped()) return false;
    groups_.touch(*group);  // the entries may have set an earlier deadline
  }
  return true;
}

}  // namespace kahuna::node
