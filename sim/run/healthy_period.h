// The part of a run in which every valid request must succeed (sim/checkers/availability.h).
//
//   HP1 a run without faults is healthy from a few seconds after its founding until its first phase
//       ends. A client that vanishes is a fault, since its locks outlive it;
//   HP2 another run may get a period after healing. It begins kSettling after the last fault or
//       later, when all members have served for kRest, and new clients replace the old ones;
//   HP3 a period ends after its last request, so the checker sees every timeout.
#pragma once

#include <optional>

#include "sim/checkers/availability.h"
#include "sim/cluster/cluster.h"
#include "sim/run/choices.h"

namespace kahuna::sim {

class HealthyPhase {
 public:
  // The locks of a dead client last 15 seconds.
  static constexpr Duration kSettling = Duration::seconds(16), kRest = Duration::seconds(3);

  // All outlive it. Construct it before the first phase, which changes the shares of workloads.
  HealthyPhase(World& world, Cluster& cluster, WorkloadState& state, const RunChoices& choices)
      : world_(world), cluster_(cluster), state_(state), choices_(choices) {}

  // Call it when the first phase ends. `founded`: when all nodes served. None: the run had faults.
  std::optional<HealthyPeriod> end_without_faults(TrueTime founded);
  // `core` is healed. None: the cluster has not become whole, which the later checks report.
  std::optional<HealthyPeriod> run_after_healing(const std::vector<size_t>& core);

 private:
  bool going() const { return !cluster_.run.violation() && !world_.stopped(); }
  // Looks every 100 ms. False: the timeout has passed, or the run has ended.
  bool await(const std::function<bool()>& is_reached, Duration timeout);
  bool await_quiet_clients();
  bool settle(const std::vector<size_t>& core);
  bool is_whole(const std::vector<size_t>& core);
  std::vector<Address> addresses_of_members() const;
  bool has_current_level() const;
  HealthyPeriod finish(Time from);

  World& world_;
  Cluster& cluster_;
  WorkloadState& state_;
  const RunChoices& choices_;
  const Workload drawn_ = state_.workload;
};

}  // namespace kahuna::sim
