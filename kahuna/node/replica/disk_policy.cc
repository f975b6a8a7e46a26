#include "kahuna/node/replica/disk_policy.h"

#include <algorithm>
#include <utility>

#include "kahuna/node/api/meta.h"
#include "kahuna/partition/state/growth.h"
#include "runtime/probe.h"

namespace kahuna::node {

DiskHealth DiskPolicy::health_of(NodeId node) const {
  if (node == self_) return health_;
  const auto found = unhealthy_peers_.find(node);
  return found == unhealthy_peers_.end() ? DiskHealth() : found->second;
}

bool DiskPolicy::has_stalled_recently(NodeId node) const {
  constexpr int64_t kRecentTimeouts = 10;
  if (health_of(node).is_stalled) return true;
  const auto found = stalled_at_.find(node);
  return found != stalled_at_.end() &&
         host_.clock->now() - found->second < options_.raft.election_timeout_max * kRecentTimeouts;
}

void DiskPolicy::set_health(DiskHealth health) {
  if (std::exchange(health_, health).is_stalled) stalled_at_[self_] = host_.clock->now();
}

void DiskPolicy::note_peer(NodeId peer, DiskHealth health) {
  if (health.is_stalled) stalled_at_[peer] = host_.clock->now();
  if (health.rank() != 0)
    unhealthy_peers_[peer] = health;
  else if (!unhealthy_peers_.empty())
    unhealthy_peers_.erase(peer);
}

void DiskPolicy::report_stall() {
  DiskStall stall = disk_.is_full(DiskWatch::Part::kJournal)
                        ? stalls_.describe(DiskOperation::kLogWrite, DiskStall::Level::kStalled)
                        : stalls_.stall();
  const DiskStall::Level before = std::exchange(loop_stall_, stall.level);
  if (before != stall.level) groups_.publish(DiskStalled{before, std::move(stall)});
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
    if (!health_.is_full && has_stalled_recently(voter.node)) continue;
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

Result<> DiskPolicy::admit(Group& group, const partition::Command& command, bool is_engine_behind) {
  if (health_.rank() != 0 || !unhealthy_peers_.empty() || disk_.is_full())
    RETURN_IF_ERROR(check_room(group, command, is_engine_behind));
  if (group.log->refused.empty()) return {};
  return fail(ErrorCode::kOverloaded,
              "the disk of node '" + options_.name + "' cannot keep up at the moment");
}

Result<> DiskPolicy::check_room(Group& group, const partition::Command& command,
                                bool is_engine_behind) {
  const bool is_exhausted =
      disk_.is_full(DiskWatch::Part::kJournal) || (disk_.is_full() && is_engine_behind);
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
  if (!partition::adds_data(command)) {
    SOMETIMES(entry_uses_the_disk_reserve);
    return {};
  }
  SOMETIMES(full_disks_refuse_a_write);
  groups_.wake(group);  // the replies bring the present health of the peers
  const std::string whose = health_.is_full ? "node '" + options_.name + "'" : "another replica";
  return fail(ErrorCode::kNoSpace, "the disk of " + whose +
                                       " is full, and no majority of the replicas has room; "
                                       "reads and deletions go on: start the nodes that are down, "
                                       "delete keys, or free some space there");
}

bool DiskPolicy::takes_entries(const Group& group) const {
  constexpr uint64_t kBacklogBytesMax = uint64_t{4} << 20;
  constexpr size_t kRefusedAppendsMax = 16;
  return loop_stall_ == DiskStall::Level::kNone ||
         (group.log->refused.size() < kRefusedAppendsMax &&
          group.replica.before_last(kBacklogBytesMax) <= group.applied());
}

}  // namespace kahuna::node
