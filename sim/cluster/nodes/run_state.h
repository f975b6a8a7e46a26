// The phase of a run, and its first violation, which stops the world.
#pragma once

#include <fmt/core.h>

#include "sim/world/world.h"

namespace kahuna::sim {

struct Violation {
  std::string kind;  // "raft", "apply", "convergence", "fatal", ...
  std::string text;
};

class RunState {
 public:
  explicit RunState(World& world) : world_(world) {}

  // Ends the first phase, and with it the faults that the cluster injects by itself.
  void calm_down() { calm_ = true; }
  bool is_calm() const { return calm_; }
  const std::optional<Violation>& violation() const { return violation_; }
  void report(std::string kind, std::string text) {
    if (violation_) return;
    violation_ = Violation{std::move(kind), std::move(text)};
    world_.stop();
  }
  // Runs after every event, and reports a world whose time stands still.
  bool stuck() {
    constexpr uint64_t kInstantEventsMax = 2'000'000;
    if (world_.now() != instant_) {
      instant_ = world_.now();
      instant_events_ = world_.events();
    } else if (world_.events() - instant_events_ > kInstantEventsMax) {
      report("livelock", fmt::format("{} events happened and no time passed", kInstantEventsMax));
      return true;
    }
    return false;
  }

 private:
  World& world_;
  bool calm_ = false;
  std::optional<Violation> violation_;
  TrueTime instant_;             // when time last moved
  uint64_t instant_events_ = 0;  // events until then
};

}  // namespace kahuna::sim
