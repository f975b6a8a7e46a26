// Faults at the moment of a step in the product's code, which a fault at a random time seldom hits.
// Each SOMETIMES (runtime/probe.h) is a step, so a new probe needs no entry here.
//
//   AIM1 a fault strikes right after the turn that has passed the step, and hits that node;
//   AIM2 the chance of a fault falls with the passes of its step, so rare steps get their share;
//   AIM3 the choice depends on the names and passes of steps, not on the order of their sites.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "sim/faults/fault_plan.h"
#include "sim/world/event_observer.h"

namespace kahuna::sim {

class AimedFaults final : private EventObserver {
 public:
  static constexpr std::string_view kName = "aimed";  // in logs and selections

  // All outlive it. Asks the spec for "fault.aimed.steps": words of which a step's name needs one.
  AimedFaults(World& world, Spec& spec, FaultPlan& plan, FaultTarget& target);
  ~AimedFaults() override { set_event_observer(nullptr); }
  AimedFaults(const AimedFaults&) = delete;
  AimedFaults& operator=(const AimedFaults&) = delete;

  // Faults strike from now on, until the plan ends.
  void begin();
  // Doubles the least time between two faults.
  void ease();

 private:
  struct Step {
    std::vector<const ProbeSite*> sites;
    uint64_t hits = 0, passes = 0;  // a pass is a node's turn with hits
  };

  void after_event(uint32_t machine) override;
  void add_new_sites();
  void on_pass(std::string_view step, uint64_t passes, size_t node);
  std::string apply(std::string_view step, size_t node, RandomStream random);

  World& world_;
  FaultPlan& plan_;
  FaultTarget& target_;
  const std::vector<std::string> words_;
  const uint64_t percent_;  // of the matching steps are targets
  Duration gap_;
  std::vector<FaultKind> kinds_{FaultKind::kStall};
  std::map<std::string_view, Step> steps_;
  const ProbeSite* newest_site_ = nullptr;
  TrueTime next_;
};

}  // namespace kahuna::sim
