#include "kahuna/node/replica/damage_reports.h"

#include <algorithm>
#include <utility>

#include "runtime/probe.h"

namespace kahuna::node {
namespace {

// Without a leader, before it is said that damage is why.
constexpr int kStoppedTimeouts = 4;

constexpr std::string_view kNoHolder =
    "there is no leader to fetch it from: start the nodes that are down, or reattach a disk that "
    "has it; if all have lost it, restore a backup";

constexpr std::string_view kAwaitsVoters =
    "the partition serves nothing until its other replicas show whether that write was "
    "acknowledged: start the nodes that are down. If they are gone, see `kahuna recover`";

// Nobody leads, and what is lost may be why.
bool is_stopped(const raft::Status& status) {
  return !status.leader.node &&
         (status.lost_with_most || status.stateless || status.hard_state.is_uncertain);
}

std::string nowhere(const raft::Status& status) {
  return "the first of them is intact on none of " + std::to_string(status.lost_asked) +
         " replicas that answered";
}

}  // namespace

void DamageReports::on_recovered(Group& group, std::string place, bool is_state_lost) {
  own(group).faulty = !group.replica.is_whole();
  own(group).place = std::move(place);
  if (!is_state_lost) return;
  SOMETIMES(replica_starts_without_its_state);
  own(group).state_lost = true;
  groups_.publish(DamageNotice{"partition " + std::to_string(group.id.value()) +
                               ": the state on node '" + options_.name +
                               "' is lost; it is fetched from the leader"});
}

void DamageReports::report_damage(Group& group) {
  SOMETIMES(replica_starts_with_a_faulty_log);
  raft::Status status = group.replica.status();
  groups_.publish(
      DamageNotice{"partition " + std::to_string(group.id.value()) + ": the disk of node '" +
                   options_.name + "' has lost " + std::to_string(status.lost) +
                   " entries of its log after entry " + std::to_string(status.last.index.value()) +
                   (own(group).place.empty() ? "" : " (" + own(group).place + ")") +
                   ", perhaps acknowledged ones; they are fetched from the other replicas"});
}

void DamageReports::report_garbled_write() {
  const auto count = std::ranges::count_if(groups_, [](const auto& group) {
    return group->claim && group->replica.status().hard_state.is_uncertain;
  });
  if (count == 0) return;
  groups_.publish(DamageNotice{
      "the last write to the log of node '" + options_.name + "' is garbled. " +
      std::to_string(count) +
      " partitions compare their logs with their other replicas before they vote. After a power "
      "loss, no action is needed; otherwise replace the disk"});
}

void DamageReports::report_repaired(Group& group) {
  SOMETIMES(replica_has_repaired_its_log);
  own(group).faulty = own(group).is_stop_reported = false;
  own(group).stopped_since.reset();
  groups_.publish(
      DamageNotice{"partition " + std::to_string(group.id.value()) + ": the log on node '" +
                   options_.name + "' is repaired" +
                   (group.replica.took_as_torn()
                        ? "; no other replica had more, so the garbled write is taken as torn"
                        : "")});
}

// No replica can lead if a majority is damaged or none has a state. This reports the cause, but only
// after a while: a leader may still appear, or peers may show that no lost entry was committed.
void DamageReports::look_at(Group& group) {
  if (own(group).faulty && group.replica.is_whole()) report_repaired(group);
  if (own(group).is_stop_reported || (!own(group).faulty && !own(group).state_lost)) return;
  const raft::Status status = group.replica.status();
  if (!is_stopped(status) || (!group.claim && !own(group).state_lost && status.lost == 0))
    return own(group).stopped_since.reset();
  const Time now = host_.clock->now();
  if (!own(group).stopped_since) own(group).stopped_since = now;
  if (now - *own(group).stopped_since < options_.raft.election_timeout_max * kStoppedTimeouts)
    return;
  own(group).is_stop_reported = true;
  std::string text = "partition " + std::to_string(group.id.value()) + ": ";
  if (status.lost_with_most && status.lost > 0) {
    SOMETIMES(damage_is_on_a_majority);
    text += "of the " + std::to_string(status.lost) + " entries that node '" + options_.name +
            "' has lost after entry " + std::to_string(status.last.index.value()) + ", " +
            nowhere(status) +
            "; the partition serves nothing until an intact replica is back: start the nodes that "
            "are down, or reattach a disk that has the entry";
  } else if (!own(group).state_lost && status.hard_state.is_uncertain) {
    text +=
        "the last write of node '" + options_.name + "' is garbled; " + std::string(kAwaitsVoters);
  } else {
    SOMETIMES(lost_state_is_nowhere);
    text += "the state on node '" + options_.name + "' is lost, and " + std::string(kNoHolder);
  }
  groups_.publish(DamageNotice{text});
}

std::vector<Damage> DamageReports::damaged() const {
  std::vector<Damage> out;
  for (const auto& group : groups_) {
    if ((!own(*group).faulty && !own(*group).state_lost) || placements_.is_resting(*group))
      continue;
    const raft::Status status = group->replica.status();
    // Others may lead since it was told.
    const bool stopped = own(*group).is_stop_reported && is_stopped(status);
    std::string text;
    if (status.lost == 0 && status.hard_state.is_uncertain) {
      text = "the last write to the log is garbled; " +
             std::string(stopped ? kAwaitsVoters : "comparing the log with the other replicas");
    } else if (own(*group).faulty) {
      text = "repairing " + std::to_string(status.lost) + " entries of the log after entry " +
             std::to_string(status.last.index.value());
      if (status.lost_asked > 0) text += "; " + nowhere(status);
      if (stopped)
        text += ": the partition has stopped, and serves nothing until an intact replica is back";
    } else if (stopped) {
      text = "the state is lost, and " + std::string(kNoHolder);
    } else {
      continue;  // it is being fetched, as 'installing' says
    }
    out.push_back({group->id, std::move(text), stopped});
  }
  return out;
}

}  // namespace kahuna::node
