#include "kahuna/node/replica/leader_transfer.h"

#include <algorithm>
#include <utility>

#include "kahuna/node/api/meta.h"
#include "kahuna/node/replica/applier.h"
#include "kahuna/node/replica/disk_policy.h"
#include "kahuna/node/replica/ephemeral_stores.h"
#include "kahuna/node/replica/maintenance.h"
#include "kahuna/node/replica/proposer.h"
#include "runtime/probe.h"

namespace kahuna::node {

Result<> LeaderTransfer::transfer(PartitionId id, NodeId to, Token token) {
  Group* group = groups_.find(id);
  if (!group) return fail(ErrorCode::kWrongPartition, "this node does not host the partition");
  if (groups_.stopped()) return fail(ErrorCode::kUnavailable, "this node is stopping");
  if (group->split_or_merge || (group->begins_ephemeral && !group->ephemeral))
    return fail(ErrorCode::kUnavailable, "the partition is busy; try again in a moment");
  if (disk_policy_.health_of(to).rank() > disk_policy_.health().rank())
    return fail(ErrorCode::kUnavailable, "that node's disk is full or hung; see 'kahuna status'");
  const auto start = [this, group, to, token]() -> Result<> {
    RETURN_IF_ERROR(hand_overs_.ask(group->replica, host_.clock->now(), to, token));
    host_.clock->call_at(
        host_.clock->now() + options_.request_timeout,
        groups_.guard([this, group, token] { hand_overs_.time_out(group->id, token); }));
    groups_.touch(*group);
    return {};
  };
  if (group->replica.role() != raft::Role::kLeader || !group->ephemeral) return start();
  ephemeral_.write_to_log(*group, [this, group, token, start] {
    if (auto begun = start(); !begun) hooks_.on_transfer(token, std::move(begun));
    groups_.touch(*group);
  });
  return {};
}

bool LeaderTransfer::leave_bad_disk(Group& group, ReplicaId to, bool is_stalled) {
  // The oracle can close its window only after the reply to its last write (clock/oracle.h, ORC3).
  if (group.id == kMetaPartition && applier_.owes_replies()) return false;
  const bool is_busy = group.split_or_merge || group.ephemeral_transfer ||
                       (group.begins_ephemeral && !group.ephemeral);
  if (is_busy && !is_stalled) return false;
  if (group.ephemeral && !is_busy) ephemeral_.write_to_log_at_once(group);
  return begin(group, to).has_value();
}

void LeaderTransfer::hand_over(Callback<void()> done) {
  handed_over_ = std::move(done);
  retired_ = true;
  const Time now = host_.clock->now();
  for (auto& group : groups_) {
    ++stores_leaving_;
    ephemeral_.write_to_log(*group, [this, left = group.get()] {
      --stores_leaving_;
      hand_overs_.retire(left->replica, host_.clock->now());
      if (left->replica.has_ready()) groups_.touch(*left);
      consider_handed_over();
    });
  }
  timer_.start_at(now + options_.raft.election_timeout_max * 2, [this] {
    SOMETIMES(node_hands_over_in_vain);
    std::exchange(handed_over_, {})();
  });
  consider_handed_over();
}

void LeaderTransfer::consider_handed_over() {
  if (!timer_.is_pending() || stores_leaving_ > 0 || hand_overs_.leaving() > 0) return;
  if (!last_entries_are_durable()) return;
  timer_.cancel();
  host_.scheduler->post(std::exchange(handed_over_, {}));
}

// The successor takes over only with the whole log (T1 of raft/transfer.h), so nothing waits here.
void LeaderTransfer::prepare_hand_over(Group& group) {
  if (group.replica.role() != raft::Role::kLeader || group.replica.transferring()) return;
  proposer_.log_time(group);
  const Index before = group.replica.status().last.index;
  if (group.id == kMetaPartition && close_window_ && proposer_.has_timestamp(group))
    if (const auto close = close_window_();
        close && !proposer_.propose(group.id, *close, groups_.next_own_token()))
      SOMETIMES(hand_over_leaves_the_window_open);
  if (group.state.level() > kFirstSemanticLevel && group.expiry.has_deadlines() &&
      !MUTANT(hand_over_without_a_stamp))
    maintenance_.stamp(group);
  const Index last = group.replica.status().last.index;
  if (retired_ && last > before) last_entries_.emplace_back(&group, last);
}

// A node without a successor finds its last stamps in its own log after the restart.
bool LeaderTransfer::last_entries_are_durable() {
  for (; !last_entries_.empty(); last_entries_.pop_back()) {
    const auto& [group, index] = last_entries_.back();
    const raft::Status status = group->replica.status();
    if (status.durable < std::min(index, status.last.index)) return false;
  }
  return true;
}

}  // namespace kahuna::node
