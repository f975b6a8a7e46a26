#include "sim/run/history_checks.h"

#include "sim/checkers/checker_values.h"
#include "sim/workloads/family.h"

namespace kahuna::sim {

Judgement check_whole_history(const WorkloadState& state, const ClockBounds& bounds) {
  const History& history = state.history;
  Judgement result =
      state.workload.door == Door::kRedis ? check_values(history) : check_registers(history);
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
                std::string(family->name()) + (found.text.empty() ? "" : ", " + found.text)};
  }
  return result;
}

}  // namespace kahuna::sim
