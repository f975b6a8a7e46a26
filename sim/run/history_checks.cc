#include "sim/run/history_checks.h"

#include "sim/checkers/checker_values.h"
#include "sim/workloads/family.h"

namespace kahuna::sim {
namespace {

Judgement check_plain_keys(const WorkloadState& state, const Lineage& lineage) {
  if (state.workload.door == Door::kRedis) return check_values(state.history);
  CheckerOptions options;
  // Below level 6 a page of a split bucket is only a snapshot.
  if (state.workload.may_lack(kConfirmLevel))
    for (const auto& [id, life] : lineage.lives()) options.boundaries.push_back(life.range().start);
  return check_registers(state.history, options);
}

}  // namespace

Judgement check_whole_history(const WorkloadState& state, const Lineage& lineage,
                              const ClockBounds& bounds) {
  const History& history = state.history;
  Judgement result = check_plain_keys(state, lineage);
  if (result.finding == Finding::kViolation) return result;
  if (result.finding == Finding::kUndecided) result.kind = "undecided";
  if (Judgement stamps = check_stamps(history); stamps.finding == Finding::kViolation)
    return stamps;
  if (Judgement clock = check_clock(history, bounds); clock.finding == Finding::kViolation)
    return clock;
  for (const Family* family : families()) {
    Judgement found = family->check(history);
    if (found.finding == Finding::kViolation) return found;
    if (found.finding == Finding::kUndecided && result.finding == Finding::kOk)
      result = {Finding::kUndecided, found.kind == "vacuous" ? "vacuous" : "undecided",
                std::string(family->name())};
  }
  return result;
}

}  // namespace kahuna::sim
