#include "kahuna/node/replica/disk_policy.h"

#include <algorithm>
#include <utility>

#include "kahuna/node/api/meta.h"
#include "kahuna/node/replica/group_timers.h"
#include "kahuna/node/replica/leader_transfer.h"
#include "kahuna/node/replica/read_index.h"
#include "kahuna/node/replica/state_saver.h"
#include "kahuna/partition/growth.h"
#include "runtime/probe.h"

namespace kahuna::node {

void DiskPolicy::set_health(DiskHealth health) {
  const DiskHealth before = std::exchange(health_, health);
  if (groups_.stopped()) return;
  next_transfer_.clear();
  journal_.set_short_of_room(health.is_full);
  // A flush frees segments of the journal.
  if (health.is_full && !before.is_full) saver_.flush_soon();
  if (health.is_stalled && !before.is_stalled) events_.answer_all();
  // The messages of the woken groups carry the new health to the peers.
  for (const auto& group : groups_) {
    timers_.wake(*group);
    groups_.touch(*group);
  }
}

DiskHealth DiskPolicy::health_of(NodeId node) const {
  if (node == self_) return health_;
  const auto found = unhealthy_peers_.find(node);
  return found == unhealthy_peers_.end() ? DiskHealth() : found->second;
}

void DiskPolicy::note_peer(NodeId peer, DiskHealth health) {
  if (health.rank() != 0)
    unhealthy_peers_[peer] = health;
  else if (!unhealthy_peers_.empty())
    unhealthy_peers_.erase(peer);
}

void DiskPolicy::report_stall() {
  const bool is_stalled = stalls_.is_stalled() || disk_.is_full(DiskWatch::Part::kJournal);
  if (std::exchange(is_loop_stalled_, is_stalled) != is_stalled &&
      !MUTANT(hung_disk_goes_unnoticed))
    hooks_.publish(DiskStalled{is_stalled});
}

void DiskPolicy::give_way(Group& group) {
  if (group.replica.role() != raft::Role::kLeader) {
    if (health_.is_stalled) reads_.fail_waiting(group);
    return;
  }
  if (group.replica.transferring() || MUTANT(bad_disk_keeps_its_leaders)) return;
  if (!health_.is_full && options_.slow_disk.after == Duration()) return;
  const Time now = host_.clock->now();
  Time& next = next_transfer_[group.id];
  const auto target = now < next ? std::nullopt : better_leader(group);
  if (!target || !transfers_.leave_bad_disk(group, *target, health_.is_stalled)) return;
  SOMETIMES(leader_leaves_a_bad_disk);
  // The group serves between two attempts.
  next = now + options_.raft.election_timeout_max * 2;
  groups_.touch(group);
}

bool DiskPolicy::answers(const Group& group, ReplicaId voter) const {
  const auto follower = group.replica.follower(voter);
  return !follower || group.replica.quiet() ||
         host_.clock->now() - follower->heard <= options_.raft.election_timeout_max;
}

std::optional<ReplicaId> DiskPolicy::better_leader(const Group& group) const {
  const std::vector<ReplicaId>& voters = group.replica.configuration().voters;
  // A journal without room stores no vote. The present leader can at least serve reads then.
  const auto electors = std::ranges::count_if(voters, [&](ReplicaId voter) {
    const DiskHealth health = health_of(voter.node);
    return answers(group, voter) && !(health.is_full && health.is_stalled);
  });
  if (electors <= std::ssize(voters) / 2) return std::nullopt;
  const auto merit = [&](ReplicaId voter) {
    return std::pair(-health_of(voter.node).rank(), group.replica.matched(voter));
  };
  std::optional<ReplicaId> best;
  for (size_t i = 0; i < voters.size(); ++i) {
    const ReplicaId voter = voters[(i + group.id.value()) % voters.size()];
    const auto follower = group.replica.follower(voter);
    const DiskHealth health = health_of(voter.node);
    if (!follower || !follower->has_state || !follower->match || !answers(group, voter) ||
        health.is_stalled || health.rank() >= health_.rank())
      continue;
    if (!best || merit(voter) > merit(*best)) best = voter;
  }
  return best;
}

bool DiskPolicy::lacks_room(const Group& group) const {
  const std::vector<ReplicaId>& voters = group.replica.configuration().voters;
  size_t full = 0, with_room = 0;
  for (const ReplicaId voter : voters)
    if (answers(group, voter)) ++(health_of(voter.node).is_full ? full : with_room);
  return full > 0 && with_room <= voters.size() / 2;
}

Result<> DiskPolicy::admit(Group& group, const partition::Command& command) {
  if (health_.rank() == 0 && unhealthy_peers_.empty() && !disk_.is_full()) return {};
  const bool is_exhausted =
      disk_.is_full(DiskWatch::Part::kJournal) || (disk_.is_full() && saver_.too_much_unsaved());
  if (is_exhausted && better_leader(group))
    return fail(ErrorCode::kUnavailable, "the disk of node '" + options_.name +
                                             "' is full, and another node is about to lead");
  if (is_exhausted) {
    SOMETIMES(disk_reserve_is_used_up);
    return fail(
        ErrorCode::kNoSpace,
        "the disk of node '" + options_.name +
            "' is full, and its reserve is used up; enlarge the disk, or remove other files");
  }
  if (group.id == kMetaPartition || !lacks_room(group)) return {};
  if (!partition::adds_data(command) && !MUTANT(full_disks_refuse_deletions)) {
    SOMETIMES(entry_uses_the_disk_reserve);
    return {};
  }
  SOMETIMES(full_disks_refuse_a_write);
  timers_.wake(group);  // the replies bring the present health of the peers
  const std::string whose = health_.is_full ? "node '" + options_.name + "'" : "another replica";
  return fail(ErrorCode::kNoSpace, "the disk of " + whose +
                                       " is full, and no majority of the replicas has room; "
                                       "reads and deletions go on: start the nodes that are down, "
                                       "delete keys, or free some space there");
}

bool DiskPolicy::takes_entries(const Group& group) const {
  constexpr uint64_t kBacklogBytesMax = uint64_t{4} << 20;
  constexpr size_t kRefusedAppendsMax = 16;
  return !is_loop_stalled_ || (group.stalled_persists.size() < kRefusedAppendsMax &&
                               group.replica.before_last(kBacklogBytesMax) <= group.applied);
}

}  // namespace kahuna::node
