// Decides how long clients work and how hard faults strike, by the successes so far.
//
//   PAC1 a storm, in which requests fail and no write succeeds, ends after a drawn time;
//   PAC2 a run that is rich in events ends its faults early, unless the user has set its time;
//   PAC3 clients work overtime while a workload has too few successes;
//   PAC4 decisions() replays PAC1 and PAC3 whatever succeeds, so the minimiser can leave operations out.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "sim/cluster/cluster.h"
#include "sim/faults/aimed_faults.h"
#include "sim/run/runner.h"

namespace kahuna::sim {

class Pacing {
 public:
  struct Options {
    bool owes_work = false;
    Duration storm_max;       // zero: no limit
    uint64_t events_max = 0;  // zero: no limit
    uint64_t successes = 1;   // that each workload should have
    uint64_t rate_min = 0;    // of arrivals in overtime
    // Pinned decisions, in the form of storms_ and overtime_.
    std::optional<std::vector<uint64_t>> storms, overtime;
  };
  static Result<Options> draw(Spec& spec, const RunOptions& run);

  // All outlive it. `aimed` may be null.
  Pacing(Options options, World& world, Cluster& cluster, WorkloadState& state, FaultPlan& plan,
         AimedFaults* aimed)
      : options_(std::move(options)),
        world_(world),
        cluster_(cluster),
        state_(state),
        plan_(plan),
        aimed_(aimed) {}

  void begin_faults();
  void run_for(Duration length);
  // The first phase: `length`, and its overtime.
  void run_under_faults(Duration length);
  // Runs until each workload has one success. Faults get rarer meanwhile.
  void await_first_successes(Duration timeout) { await_successes(1, timeout); }
  bool lacks_a_success() const { return workloads_below(1) != 0; }
  // " overtime=… storms=…", for those that are not pinned.
  std::string decisions() const;

 private:
  bool going() const { return !cluster_.run.violation() && !world_.stopped(); }
  bool has_many_events(uint64_t percent) const;
  // A bit for each workload of count_work(), or the next step of a pinned overtime.
  uint64_t workloads_below(uint64_t successes) const;
  void await_successes(uint64_t successes, Duration timeout);
  void run_slice(Duration length);

  const Options options_;
  World& world_;
  Cluster& cluster_;
  WorkloadState& state_;
  FaultPlan& plan_;
  AimedFaults* const aimed_;
  bool has_faults_ = false;
  uint64_t slices_ = 0;
  Duration storm_;                // its length so far
  std::vector<uint64_t> storms_;  // the slices after which one was ended
  // workloads_below() for each second of overtime, and a 0 at the end of each overtime.
  std::vector<uint64_t> overtime_;
};

}  // namespace kahuna::sim
