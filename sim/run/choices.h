// The choices of one run. They follow from its seed and its options, before anything runs.
#pragma once

#include <optional>

#include "sim/cluster/cluster_options.h"
#include "sim/faults/fault_plan.h"
#include "sim/faults/spec.h"
#include "sim/run/pacing.h"
#include "sim/run/runner.h"
#include "sim/scenarios/scenario.h"
#include "sim/workloads/workload.h"
#include "sim/world/world.h"

namespace kahuna::sim {

enum class RunEnding : uint8_t { kNone, kRecover, kMove };  // cluster/endings

struct RunChoices {
  const Scenario* scenario = nullptr;
  ClusterOptions cluster;
  WorldOptions world;
  FaultSet faults;
  Pacing::Options pacing;
  std::optional<Selection> canary;

  // The first phase.
  Duration time, upgrade_after;
  std::optional<TrueTime> peace;  // when the faults begin; none: when clients have written a little
  bool has_faults_while_founding = false;
  bool aims_faults = false;
  bool has_no_faults = false;  // neither in the plan, nor by a setting of the run

  // The second phase.
  bool heals_all = false;
  bool has_healthy_period = false;  // if all nodes are healed
  bool has_bad_disk = false;
  bool has_silent_leader = false;
  Duration slow_sync;  // of every disk; zero: they are not slowed
  RunEnding ending = RunEnding::kNone;
};

// Also draws the workload into `state`. kInvalid: the options contradict each other.
Result<RunChoices> draw_choices(const RunOptions& options, Spec& spec, WorkloadState& state);

}  // namespace kahuna::sim
