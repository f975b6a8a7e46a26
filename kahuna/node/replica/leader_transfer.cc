#include "kahuna/node/replica/leader_transfer.h"

#include <algorithm>
#include <utility>

#include "kahuna/node/api/meta.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

// Followers that commit slowly are about to report stalls too, and would lead no better.
// Only a leader with writes in progress has a current measure of them.
Duration wait_for_stalls_of_peers(GroupTable& groups, Duration timeout) {
  constexpr int64_t kTimeoutsMax = 3;
  Duration lag;
  for (const auto& group : groups)
    if (group->leads() && group->applied() < group->replica.status().last.index)
      lag = std::max(lag, group->replica.tolerated_lag());
  return lag > timeout / 2 ? std::min(lag, timeout * kTimeoutsMax) : Duration();
}

}  // namespace

Result<> LeaderTransfer::transfer(PartitionId id, NodeId to, Token token) {
  Group* group = groups_.find(id);
  if (!group) return fail(ErrorCode::kWrongPartition, "this node does not host the partition");
  if (groups_.stopped()) return fail(ErrorCode::kUnavailable, "this node is stopping");
  if (group->leadership &&
      (group->leadership->split_or_merge || group->leadership->ephemeral->is_opening()))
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
  if (!group->leads() || !group->leadership->ephemeral->store) return start();
  ephemeral_.write_to_log(*group,
                          [this, token, start](Result<> logged) {
                            if (logged) logged = start();
                            if (!logged) hooks_.on_transfer(token, std::move(logged));
                          },
                          {to, 1});
  return {};
}

Result<> LeaderTransfer::check_limits(PartitionId id, const TransferLimits& limits) {
  const Group* group = groups_.find(id);
  if (!group || !group->leadership) return {};  // transfer() refuses it
  if (group->replica.term() != limits.term)
    return fail(ErrorCode::kInUse, "the partition has another leader by now");
  const Ephemeral* store = group->leadership->ephemeral->store.get();
  if (store &&
      store->bytes() > std::min<uint64_t>(limits.ephemeral_bytes_max, PartsLimits().key_bytes))
    return fail(ErrorCode::kInUse, "the partition's ephemeral keys would not all arrive");
  return {};
}

// DSK1. A stalled disk would never end a split or a transfer of the store, so these do not delay it.
void LeaderTransfer::leave_bad_disk(Group& group) {
  const DiskHealth health = disk_policy_.health();
  if (group.replica.transferring()) return;
  if (!health.is_full && options_.slow_disk.after == Duration()) return;
  const Time now = host_.clock->now();
  if (next_attempt_.empty() && !health.is_full) {
    const Time first = now + wait_for_stalls_of_peers(groups_, options_.raft.election_timeout_max);
    for (const auto& each : groups_) next_attempt_[each->id] = first;
    if (first > now)
      host_.clock->call_at(first, groups_.guard([this] {
        for (const auto& each : groups_) groups_.touch(*each);
      }));
  }
  Time& next = next_attempt_[group.id];
  const auto target = now < next ? std::nullopt : disk_policy_.better_leader(group);
  // The oracle can close its window only after the reply to its last write (clock/oracle.h, ORC3).
  if (!target || (group.id == kMetaPartition && proposer_.owes_replies())) return;
  const EphemeralState& ephemeral = *group.leadership->ephemeral;
  const bool is_busy =
      group.leadership->split_or_merge || ephemeral.transfer || ephemeral.is_opening();
  if (is_busy && !health.is_stalled) return;
  // The group serves between two attempts.
  next = now + options_.raft.election_timeout_max * 2;
  ephemeral_.write_to_log_at_once(group, [this, &group, target](const Result<>&) {
    if (!begin(group, *target)) return;
    SOMETIMES(leader_leaves_a_bad_disk);
    groups_.touch(group);
  });
}

void LeaderTransfer::leave_slow_disk(Group& group) {
  const auto since = group.replica.holds_up_since();
  if (!since || group.replica.transferring()) return;
  const Time now = host_.clock->now();
  // Among equally slow disks, a single wait can exceed SlowDiskOptions::after.
  if (now - *since + options_.raft.election_timeout_max / 2 < group.replica.tolerated_lag()) return;
  const bool is_slow = slow_disk_.is_slow(*since, now) && slow_disk_.may_give_away(group.id, now);
  const bool has_store = group.leadership->ephemeral->store && !group.leadership->split_or_merge;
  // After a whole election timeout the replica steps down, and that would lose the ephemeral store.
  if (!is_slow && !(has_store && now - *since > options_.raft.election_timeout_max / 2)) return;
  const auto target = group.replica.quicker_successor(now);
  // The oracle can close its window only after the reply to its last write (clock/oracle.h, ORC3).
  if (target && group.id == kMetaPartition && proposer_.owes_replies()) return;
  if (!target || group.leadership->ephemeral->transfer) return;
  if (group.leadership->ephemeral->is_opening() || now < log_refuses_until_) return;
  ephemeral_.write_to_log_at_once(group, [this, &group, target, is_slow](const Result<>& logged) {
    const Time logged_at = host_.clock->now();
    if (!logged && !is_slow) {
      log_refuses_until_ = logged_at + options_.raft.election_timeout_min / 10;
      return;
    }
    if (!begin(group, *target)) return;
    SOMETIMES(node_gives_way_for_its_disk);
    slow_disk_.given_away(group.id, logged_at);
    groups_.publish(SlowDiskNotice{"partition " + std::to_string(group.id.value()) +
                                   ": the disk of node '" + options_.name +
                                   "' delays writes; leadership moves to another node"});
  });
}

void LeaderTransfer::after_step(Group& group) {
  if (group.leads()) {
    if (disk_policy_.health().rank() != 0) leave_bad_disk(group);
    leave_slow_disk(group);
    if (group.leadership->ephemeral->is_being_logged()) return;
  }
  if (hand_overs_.active()) hand_overs_.look(group.replica, host_.clock->now());
  ephemeral_.resume_if_still_leader(group);
}

void LeaderTransfer::hand_over(Callback<void()> done) {
  handed_over_ = std::move(done);
  groups_.retire();
  for (auto& group : groups_) {
    ++stores_leaving_;
    const auto leave = [this, left = group.get()](const Result<>&) {
      --stores_leaving_;
      hand_overs_.retire(left->replica, host_.clock->now());
      if (left->replica.has_ready()) groups_.touch(*left);
      consider_handed_over();
    };
    // Only the memory of another replica could keep the store.
    const raft::Configuration& members = group->replica.configuration();
    if (members.joint() || members.voters != std::vector{group->replica.leader()})
      ephemeral_.write_to_log(*group, leave);
    else
      leave({});
  }
  stop_began_ = host_.clock->now();
  await_progress();
  consider_handed_over();
}

void LeaderTransfer::await_progress() {
  // Service managers kill a node after 90 seconds.
  constexpr Duration kProgressMax = Duration::seconds(60);
  const Time progress =
      std::clamp(ephemeral_.last_progress(), stop_began_, stop_began_ + kProgressMax);
  const Time deadline = progress + options_.raft.election_timeout_max * 2;
  if (host_.clock->now() < deadline) return timer_.start_at(deadline, [this] { await_progress(); });
  SOMETIMES(node_hands_over_in_vain);
  ephemeral_.report_unlogged();
  std::exchange(handed_over_, {})();
}

void LeaderTransfer::consider_handed_over() {
  if (!timer_.is_pending() || stores_leaving_ > 0 || hand_overs_.leaving() > 0) return;
  if (!last_entries_are_durable()) return;
  timer_.cancel();
  ephemeral_.report_unlogged();
  host_.scheduler->post(std::exchange(handed_over_, {}));
}

// The successor takes over only with the whole log (T1 of raft/transfer.h), so nothing waits here.
void LeaderTransfer::prepare_hand_over(Group& group) {
  if (!group.leads() || group.replica.transferring()) return;
  const Index before = group.replica.status().last.index;
  if (group.id == kMetaPartition && close_window_ && proposer_.has_timestamp(group))
    if (auto close = close_window_();
        close && !proposer_.propose(group, *std::move(close), groups_.next_own_token()))
      SOMETIMES(hand_over_leaves_the_window_open);
  proposer_.propose_last_commands(group);
  if (group.leadership->deadlines->expiry.has_deadlines()) proposer_.stamp(group);
  for (const HandOverNote& note : hooks_.notes_for_successor(group.id))
    if (!proposer_.stamp(group, note)) break;
  const Index last = group.replica.status().last.index;
  if (groups_.is_retired() && last > before) last_entries_.emplace_back(&group, last);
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
