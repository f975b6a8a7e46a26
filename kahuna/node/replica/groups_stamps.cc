// Entries that only record the leader's log time (L4 and L5 of kahuna/partition/log_time.h).
//
// A stamp is an expiry that names no key, so every release with deadlines applies it. It writes
// nothing. Therefore it needs no timestamp, and no read waits for it.
#include <algorithm>

#include "kahuna/node/api/meta.h"
#include "kahuna/node/replica/groups_group.h"
#include "kahuna/partition/kinds.h"
#include "runtime/probe.h"

namespace kahuna::node {

Time Groups::next_stamp_at(Group& group) {
  const auto deadline = group.expiry.first_live_deadline();
  if (!deadline || group.state.level() <= kFirstSemanticLevel || MUTANT(idle_leader_never_stamps))
    return Time::max();
  const uint64_t now = log_time(group).value();
  const uint64_t last = group.last_stamp.value();
  const uint64_t left = deadline->value() - std::min(last, deadline->value());
  // The last quarter is the time in which the stamp reaches the followers.
  const uint64_t due = last + (partition::unstamped_ms_max(left) * 3 / 4);
  return host_.clock->now() + Duration::millis(static_cast<int64_t>(due - std::min(now, due)));
}

bool Groups::stamp_if_due(Group& group) {
  if (next_stamp_at(group) > host_.clock->now()) return true;
  if (auto read = group.expiry.skip_tombstones(group.state); !read) {
    engine_failed(read.error());
    return false;
  }
  if (next_stamp_at(group) > host_.clock->now()) return true;
  SOMETIMES(idle_leader_stamps);
  return stamp(group);
}

bool Groups::stamp(Group& group) {
  const LogTime now = log_time(group);
  if (now == group.last_stamp) return true;
  const partition::Command nothing{.kind = partition::kExpire, .body = partition::expiry_of({})};
  const bool can_write = !stopped_ && !disk_.is_full() && group.stalled_persists.empty();
  if (!can_write || !group.replica.propose(host_.clock->now(), raft::EntryKind::kCommand,
                                           partition::encode(nothing, now), level_of(group))) {
    SOMETIMES(stamp_refused);
    return false;
  }
  group.last_stamp = now;
  touch(group);
  return true;
}

// The successor takes over only with the whole log (T1 of raft/transfer.h), so nothing waits here.
void Groups::prepare_hand_over(Group& group) {
  if (group.replica.role() != raft::Role::kLeader || group.replica.transferring()) return;
  log_time(group);
  const Index before = group.replica.status().last.index;
  if (group.id == kMetaPartition && close_window_ && is_timely(group))
    if (const auto close = close_window_(); close && !propose(group.id, *close, next_own_token_--))
      SOMETIMES(hand_over_leaves_the_window_open);
  if (group.state.level() > kFirstSemanticLevel && group.expiry.has_deadlines() &&
      !MUTANT(hand_over_without_a_stamp))
    stamp(group);
  const Index last = group.replica.status().last.index;
  if (retired_ && last > before) last_entries_.emplace_back(&group, last);
}

// A node without a successor finds its last stamps in its own log after the restart.
bool Groups::last_entries_are_durable() {
  for (; !last_entries_.empty(); last_entries_.pop_back()) {
    const auto& [group, index] = last_entries_.back();
    const raft::Status status = group->replica.status();
    if (status.durable < std::min(index, status.last.index)) return false;
  }
  return true;
}

}  // namespace kahuna::node
