#include "sim/cluster/observers/cluster_deadlines.h"

#include <fmt/core.h>

#include <algorithm>
#include <string_view>
#include <vector>

#include "kahuna/partition/format/lease.h"
#include "kahuna/partition/indexes/deadline_index.h"
#include "runtime/probe.h"

namespace kahuna::sim {
namespace {

constexpr int kLateTurnsMax = 4;
constexpr uint64_t kLateTurnMs = 60;  // above the leader's pause after a refusal

}  // namespace

uint64_t deadline_excuses() {
  // New sites join the list at its front.
  thread_local const ProbeSite* searched = nullptr;
  thread_local std::vector<const ProbeSite*> sites;
  const ProbeSite* first = first_probe_site();
  for (const ProbeSite* site = first; site != searched; site = site->next)
    if (const std::string_view name = site->name;
        name == "stamp_refused" || name == "expiry_refused" ||
        name == "expiry_waits_for_a_reader" || name == "expiry_waits_for_a_timestamp" ||
        name == "expiry_waits_for_a_holder")
      sites.push_back(site);
  searched = first;
  uint64_t hits = 0;
  for (const ProbeSite* site : sites) hits += site->hits.load();
  return hits;
}

bool Deadlines::Delay::note(std::optional<LogTime> subject, LogTime now, uint64_t excuses) {
  if (!subject || subject != subject_ || excuses != excuses_) {
    subject_ = subject;
    counted_at_ = now;
    excuses_ = excuses;
    turns_ = 0;
  } else if (now.value() >= counted_at_.value() + kLateTurnMs) {
    counted_at_ = now;
    ++turns_;
  }
  return turns_ >= kLateTurnsMax;
}

void Deadlines::Group::set(const std::string& position, LogTime deadline) {
  if (const auto known = by_position.find(position); known != by_position.end()) {
    deadlines.erase(deadlines.find(known->second));
    by_position.erase(known);
  }
  if (deadline <= partition::kLeaseEnded) return;
  by_position[position] = deadline;
  deadlines.insert(deadline);
}

LogTime Deadlines::earlier_by(uint64_t ms, std::string_view position, LogTime deadline) {
  if (deadline <= partition::kLeaseEnded || partition::is_urgent_position(position))
    return deadline;
  return LogTime(deadline.value() - std::min(ms, deadline.value() - 2));
}

void Deadlines::applied(PartitionId id, Index index, const partition::StateMachine& state) {
  Group& group = groups_[id];
  if (index <= group.applied) return;
  group.applied = index;
  const uint64_t downtime_ms = state.downtime().total_ms;
  if (const uint64_t gap_ms = downtime_ms - std::exchange(group.downtime_ms, downtime_ms))
    for (const auto& [position, deadline] : std::map(group.by_position))
      group.set(position, earlier_by(gap_ms, position, deadline));
  for (const auto& change : state.changed())
    group.set(change.position,
              change.alive ? earlier_by(downtime_ms, change.position, change.deadline) : LogTime());
  const partition::RangeChange* range_change = state.range_change();
  if (!range_change || !range_change->is_split) return;
  Group& child = groups_[range_change->right.id];
  child.applied = index;
  child.downtime_ms = downtime_ms;
  const std::map moved(group.by_position.lower_bound(range_change->right.start),
                       group.by_position.end());
  for (const auto& [position, deadline] : moved) {
    child.set(position, deadline);
    group.set(position, {});
  }
}

bool Deadlines::has_deadlines(PartitionId id) const {
  const auto group = groups_.find(id);
  return group != groups_.end() && !group->second.deadlines.empty();
}

std::optional<std::string> Deadlines::on_step(size_t node, PartitionId id, const Leader& leader) {
  Group& group = groups_[id];
  Seen& seen = group.leaders[node];
  if (seen.leader.term != leader.term || leader.applied < group.applied) seen = {};
  if (leader.applied < group.applied) return std::nullopt;
  const auto [now, last_stamp] = leader.time;
  const auto later = group.deadlines.upper_bound(last_stamp);
  const LogTime next = later == group.deadlines.end() ? LogTime() : *later;
  const uint64_t excuses = excuses_();
  const Seen before = seen;
  seen.leader = leader;
  seen.next_deadline = next;
  seen.excuses = excuses;
  const auto violation = [&](const std::string& what) {
    return fmt::format("node n{}, partition {}, at log time {} ms: {}", node + 1, id.value(),
                       now.value(), what);
  };

  const bool hands_over = next && next == before.next_deadline && leader.is_handing_over &&
                          !before.leader.is_handing_over;
  if (hands_over) SOMETIMES(sim_partition_with_deadlines_is_handed_over);
  if (hands_over && last_stamp < before.leader.time.now && excuses == before.excuses)
    return violation(fmt::format("it hands over with a last stamp of {} ms", last_stamp.value()));

  const bool is_unstamped =
      next && now.value() - last_stamp.value() >
                  std::max<uint64_t>(1000, (next.value() - last_stamp.value()) / 100);
  if (seen.stamp.note(is_unstamped ? std::optional(last_stamp) : std::nullopt, now, excuses))
    return violation(fmt::format("its last stamp is {} ms, and a record has the deadline {} ms",
                                 last_stamp.value(), next.value()));

  const LogTime first = *group.deadlines.begin();
  const bool is_over = leader.can_expire && first < now;
  if (seen.expiry.note(is_over ? std::optional(first) : std::nullopt, now, excuses))
    return violation(
        fmt::format("a record with the deadline {} ms does not expire", first.value()));
  return std::nullopt;
}

}  // namespace kahuna::sim
