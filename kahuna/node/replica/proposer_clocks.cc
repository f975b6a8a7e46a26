// A leader's reports of the members' clocks (partition/format/downtime.h).
#include <algorithm>
#include <utility>

#include "kahuna/node/api/meta.h"
#include "kahuna/node/replica/proposer.h"
#include "kahuna/partition/state/kinds.h"

namespace kahuna::node {

void Proposer::set_clocks(std::vector<WallOffset> clocks) {
  clocks_ = std::move(clocks);
  ++clocks_number_;
  const auto is_known = [](const WallOffset& each) { return each.least.has_value(); };
  can_measure_ = clocks_.size() == 1 || std::ranges::count_if(clocks_, is_known) >= 2;
  for (const auto& group : groups_)
    if (group->leads()) groups_.touch(*group);
}

Result<> Proposer::report_clocks(Group& group, bool is_urgent) {
  Proposals& its = own(group);
  const SemanticLevel level = groups_.level_of(group);
  // Meta's deadlines are those of holds, which are leases.
  if (group.id == kMetaPartition) its.reported_clocks = clocks_number_;
  if (group.id == kMetaPartition || level < kDowntimeLevel) return {};
  const Time now = host_.clock->now();
  const auto wall_ms = [now](std::optional<Duration> offset) {
    return offset ? (Duration::nanos(now.nanos()) + *offset).millis() : 0;
  };
  partition::ClockReport report{.begins_term = !its.first_report, .members = {}};
  for (const WallOffset& each : clocks_)
    report.members.push_back({each.node, wall_ms(each.least), wall_ms(each.most)});
  const partition::Command command{
      .kind = partition::kExpire, .value = report.encode(), .body = partition::expiry_of({})};
  const LogTime stamp = groups_.log_time(group);
  ASSIGN_OR_RETURN(const raft::LogPosition at,
                   group.replica.propose(now, raft::EntryKind::kCommand,
                                         partition::encode(command, stamp), level, is_urgent));
  if (report.begins_term) its.first_report = at.index;
  its.reported_clocks = clocks_number_;
  its.last_stamp = stamp;
  groups_.touch(group);
  return {};
}

Index Proposer::unapplied_downtime(PartitionId id) const {
  const Group& group = *groups_.find(id);
  if (!group.leadership) return {};
  const Index entry = group.leadership->proposals->first_report;
  return entry > group.applied() && group.leads() ? entry : Index();
}

}  // namespace kahuna::node
