#include "kahuna/node/replica/group_timers.h"

#include <algorithm>

#include "runtime/probe.h"

namespace kahuna::node {
namespace {

constexpr size_t kCampaignsPerTurn = 64;  // see also Options::campaign_pace

}  // namespace

Time GroupTimers::deadline_of(const Group& group) const {
  if (placements_.is_resting(group)) return Time::max();
  const Time deadline = group.replica.deadline();
  if (group.leads()) return std::min(deadline, group.leadership->deadlines->expires_at);
  if (deadline == Time::max() || group.replica.role() == raft::Role::kLeader) return deadline;
  return std::max(deadline + disk_policy_.campaign_delay(), group.timers->campaign_at);
}

void GroupTimers::arm(Group& group) {
  Time deadline = deadline_of(group);
  if (deadline < own(group).armed) {
    own(group).armed = deadline;
    due_.push({deadline, group.position});
  }
}

// Returns the earliest deadline. Every heartbeat postpones a follower's deadline. Its heap entry is updated
// only at the top, so that no timer fires for a postponed deadline.
Time GroupTimers::next_due() {
  while (!due_.empty()) {
    auto [at, position] = due_.top();
    Group& group = groups_[position];
    Time deadline = deadline_of(group);
    if (at == own(group).armed && deadline <= at) return at;
    due_.pop();
    if (at != own(group).armed) continue;  // superseded
    own(group).armed = deadline;
    if (deadline != Time::max()) due_.push({deadline, position});
  }
  return Time::max();
}

void GroupTimers::arm_timer() {
  Time next = next_due();
  if (next < timer_.deadline()) timer_.start_at(next, [this] { on_timer(); });
}

void GroupTimers::on_timer() {
  Time now = host_.clock->now();
  size_t begun = 0;
  while (!due_.empty() && due_.top().first <= now) {
    Group& group = groups_[due_.top().second];
    Time at = due_.top().first;
    due_.pop();
    if (at != own(group).armed) continue;  // superseded
    own(group).armed = Time::max();
    if (group.leads() && group.leadership->deadlines->expires_at <= now) maintenance_.expire(group);
    if (group.replica.deadline() <= now && !defer_campaign(group, now, begun)) {
      group.replica.on_timer(now);
      groups_.touch(group);
    }
    arm(group);
  }
  arm_timer();
}

// Thousands of simultaneous elections would time out. So replicas campaign one after the other, and a replica
// that learns of a leader meanwhile does not campaign.
bool GroupTimers::defer_campaign(Group& group, Time now, size_t& begun) {
  if (group.replica.role() == raft::Role::kLeader) return false;
  const bool its_turn = own(group).campaign_at != Time() || campaign_slot_ <= now;
  if (its_turn && begun < kCampaignsPerTurn) {
    if (own(group).campaign_at == Time()) campaign_slot_ = now + options_.campaign_pace;
    own(group).campaign_at = Time();
    ++begun;
    return false;
  }
  SOMETIMES(campaign_waits_for_others);
  campaign_slot_ = std::max(campaign_slot_, now) + options_.campaign_pace;
  own(group).campaign_at = campaign_slot_;
  return true;
}

void GroupTimers::arm_quiet_probe() {
  if (probe_timer_.is_pending()) return;
  probe_timer_.start_after(options_.quiet_probe_interval, [this] { probe_quiet(); });
}

// Wakes the next quiet follower, because its leader may be stuck although the leader's node is alive.
void GroupTimers::probe_quiet() {
  if (groups_.stopped()) return;
  for (size_t i = 0; i < groups_.size(); ++i) {
    Group& group = groups_[(probe_next_ + i) % groups_.size()];
    if (!group.replica.quiet() || group.replica.role() != raft::Role::kFollower) continue;
    SOMETIMES(quiet_group_is_probed);
    probe_next_ = group.position + 1;
    group.replica.wake(host_.clock->now());
    groups_.touch(group);
    return arm_quiet_probe();
  }
}

}  // namespace kahuna::node
