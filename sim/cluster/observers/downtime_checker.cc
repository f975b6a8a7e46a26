#include "sim/cluster/observers/downtime_checker.h"

#include <fmt/core.h>

#include <algorithm>

#include "kahuna/node/api/meta.h"
#include "kahuna/partition/state/command.h"
#include "kahuna/partition/state/kinds.h"
#include "kahuna/partition/state/split_merge.h"
#include "runtime/probe.h"
#include "sim/faults/spec.h"

namespace kahuna::sim {

bool DowntimeChecker::can_measure(const partition::ClockReport& before,
                                  const partition::ClockReport& now) const {
  const auto is_in_both = [&](const partition::ClockReport::Reading& each) {
    return each.least_ms > 0 && std::ranges::any_of(before.members, [&](const auto& earlier) {
             return earlier.node == each.node && earlier.most_ms > 0;
           });
  };
  const auto clocks = std::ranges::count_if(now.members, is_in_both);
  return clocks >= (has_wrong_clock_ ? 3 : std::min<int64_t>(2, std::ssize(now.members)));
}

std::optional<std::string> DowntimeChecker::on_apply(const raft::Entry& entry, Duration proposed,
                                                     const partition::StateMachine& state) {
  constexpr Duration kRounding = Duration::millis(2);
  constexpr int64_t kDriftOneIn = 400;
  const PartitionId id = state.descriptor().id;
  const auto command = partition::read_command(entry.payload.view(), entry.level);
  if (!command || id == node::kMetaPartition) return std::nullopt;
  const auto violation = [&](const std::string& what) {
    return fmt::format("partition {}, index {}: {}", id.value(), entry.index.value(), what);
  };
  Group& group = groups_[id];
  const Duration lag =
      proposed - Duration::millis(static_cast<int64_t>(state.key_time(state.log_time()).value()));
  if (group.lag_max && lag + kRounding < *group.lag_max)
    return violation("key time has gained " + to_string(*group.lag_max - lag));

  const auto report = command->kind == partition::kExpire
                          ? partition::ClockReport::decode(command->value)
                          : std::nullopt;
  if (report && group.term != entry.term && can_measure(group.report, *report)) {
    if (proposed - group.proposed > kLostMax) SOMETIMES(sim_long_downtime_is_measured);
    if (lag - group.lag > kLostMax + (proposed - group.proposed) / kDriftOneIn)
      return violation("key time has lost " + to_string(lag - group.lag));
  }
  if (report) {
    group.term = entry.term;
    group.report = *report;
  }
  // A stamp may precede the term's report, which then counts the downtime. It sets no deadline.
  if (group.term == entry.term || entry.level < kDowntimeLevel)
    group.lag_max = std::max(group.lag_max.value_or(lag), lag);
  if (group.term == entry.term) {
    group.lag = lag;
    group.proposed = proposed;
  } else if (entry.level >= kDowntimeLevel && !state.changed().empty()) {
    return violation("its term writes before it has counted the downtime");
  }
  if (const partition::RangeChange* change = state.range_change(); change && change->is_split)
    (groups_[change->right.id] = group).term = {};
  return std::nullopt;
}

}  // namespace kahuna::sim
