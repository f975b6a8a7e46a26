// Faults that aim at the steps of an application's processes (machine.h). A test is often over in
// milliseconds, so faults at drawn times would miss it.
//
//   STF1 the draws for step k of a machine depend only on the seed, the machine and k. Steps during an
//      outage of the machine do not count, so leaving a fault out seldom shifts the later ones;
//   STF2 step k gets a fault with the probability density / (k + offset). Every doubling of a
//      process's length adds the same number of faults, so short and long tests both get work done;
//   STF3 in most seeds the other processes seldom get a fault during an outage, since they must
//      overtake the stopped one. Leaving a fault out only raises the probability of the others;
//   STF4 some long pauses end when another process gets a new result, as when it takes over a lock.
//      A drawn length would seldom end within those few milliseconds;
//   STF5 steps of a process that only polls or waits get few faults, and hardly count for STF2.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "sim/application/machine.h"
#include "sim/application/outages.h"
#include "sim/faults/fault_plan.h"

namespace kahuna::sim {

class Timeline;

inline constexpr size_t kMachinesMax = 1000;

struct ApplicationFaults {
  FaultSet of_cluster;
  std::vector<uint32_t> weights;  // for each of step_fault_names(), and last for the cluster's
};
const std::vector<std::string>& step_fault_names();
// `list` is as for draw_faults(), and may also name kinds of step_fault_names().
Result<ApplicationFaults> draw_application_faults(Spec& spec, std::string_view list);
// "n2 crashes for 1.25 s"
std::string in_plain_words(const FaultRecord& fault);
// Three significant digits: "14.2 s", "3.1 ms".
std::string rounded(Duration length);

class StepFaults {
 public:
  // All references outlive it. `crash` runs outside of turns.
  StepFaults(World& world, Spec& spec, FaultPlan& plan, Outages& outages, const Timeline& timeline,
             ApplicationFaults faults, std::function<void(Machine&)> crash);

  void set_active(bool is_active);
  // A Machine::StepObserver.
  bool on_step(Machine& machine, const MachineStep& step);

 private:
  struct Aim {
    Machine& machine;
    MachineStep step;
    uint64_t number;
    RandomStream random;
    size_t kind = 0;
  };
  struct Progress {
    uint64_t steps = 0;
    uint64_t age = 0, results = 0;
  };
  struct AimedPause {
    Machine* machine;
    size_t record;  // in the plan's log
    TrueTime from, until;
    std::string place;
    RandomStream random;
  };
  bool resume_aimed_pause();
  void strike(Aim& aim);
  void strike_cluster(Aim& aim);
  // These return what they did, or nothing.
  std::string long_pause(Aim& aim);
  std::string pause(Aim& aim, Duration length);
  std::string cut(Aim& aim);
  std::string reset(Aim& aim);
  std::string crash(Aim& aim);
  std::string step_clock(Aim& aim);

  World& world_;
  FaultPlan& plan_;
  Outages& outages_;
  const Timeline& timeline_;
  const ApplicationFaults faults_;
  const std::function<void(Machine&)> crash_;
  const uint64_t offset_, density_percent_;
  const bool spares_others_;
  std::vector<Progress> progress_ = std::vector<Progress>(kMachinesMax);
  std::optional<AimedPause> aimed_pause_;
  bool is_active_ = false;
  bool keeps_holding_ = false;  // the machine's bytes, after the fault that is being applied
};

}  // namespace kahuna::sim
