#include "sim/cluster/observers/retry_checker.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "kahuna/partition/format/split_merge_tables.h"
#include "kahuna/partition/indexes/operation_merge.h"
#include "kahuna/partition/state/command.h"
#include "runtime/probe.h"

namespace kahuna::sim {

std::optional<std::string> RetryChecker::check_recent(const partition::StateMachine& state,
                                                      const Applied& before) {
  auto& recent = recent_[state.descriptor().id];
  if (before.index.next() != state.applied().index ||
      (state.range_change() && !state.range_change()->is_split)) {
    recent.clear();
    return std::nullopt;
  }
  if (state.last_stamp() > before.last) recent.emplace_back(state.log_time(), state.last_stamp());
  const auto oldest_ms = [&] { return state.log_time().value() - recent.front().first.value(); };
  while (!recent.empty() && oldest_ms() >= kept_ms_) recent.pop_front();
  if (recent.empty() || state.floor() < recent.front().second) return std::nullopt;
  return fmt::format("partition {}: a reply is gone after {} ms", state.descriptor().id.value(),
                     oldest_ms());
}

std::optional<std::string> RetryChecker::on_apply(const raft::Entry& entry,
                                                  const partition::StateMachine& state) {
  const PartitionId id = state.descriptor().id;
  const Applied before =
      std::exchange(applied_[id], {entry.index, state.floor(), state.last_stamp()});
  if (auto wrong = check_recent(state, before)) return wrong;
  if (!state.range_change() || state.range_change()->is_split || before.index.next() != entry.index)
    return std::nullopt;
  const std::string_view bytes = partition::read_command(entry.payload.view(), entry.level)->body;
  const auto body = Body<split_merge::RangeCommand>::read(bytes);
  const split_merge::Content& content = *(*body)->content();
  const partition::StateRow right = *partition::read_state_value(view_of(content.state()));
  SOMETIMES(sim_checks_the_operations_of_a_merge);

  constexpr size_t kRecordBytesMax = 512;
  // Two records with one stamp leave together.
  const bool is_full = state.operation_records() + 1 >= records_max_ ||
                       bytes.size() + kRecordBytesMax > body_bytes_max_;
  if (!is_full && state.floor() != std::max(before.floor, right.floor))
    return fmt::format(
        "partition {}: a merge refuses ids below {}, but its sides did so below {} and {}",
        id.value(), state.floor().value(), before.floor.value(), right.floor.value());
  const auto carried = partition::unpack_operations(view_of(content.operations()));
  if (!carried) return std::nullopt;
  for (const partition::OperationRow& row : carried->records)
    if (row.stamp > state.floor() && !state.executed({row.client, row.sequence}))
      return fmt::format("partition {}: a merge has lost the reply with the stamp {}", id.value(),
                         row.stamp.value());
  return std::nullopt;
}

}  // namespace kahuna::sim
