#include "sim/faults/aimed_faults.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

namespace kahuna::sim {

AimedFaults::AimedFaults(World& world, Spec& spec, FaultPlan& plan, FaultTarget& target)
    : world_(world),
      plan_(plan),
      target_(target),
      words_(split_list(spec.text("fault.aimed.steps").value_or(""), '+')),
      percent_(spec.pick("fault.aimed.percent", {{words_.empty()                     ? 5
                                                  : spec.pinned("fault.aimed.steps") ? 100
                                                                                     : 30,
                                                  1}})),
      gap_(spec.duration_log("fault.aimed.gap", Duration::millis(200), Duration::seconds(1))) {
  using enum FaultKind;
  for (const FaultKind kind : {kCrash, kPower, kIsolate, kStop, kReset, kMoveLeader, kReshape})
    if (plan.faults().has(kind)) kinds_.push_back(kind);
}

void AimedFaults::begin() {
  after_event(UINT32_MAX);
  set_event_observer(this);
}

void AimedFaults::ease() {
  gap_ = std::min(gap_ * 2, Duration::seconds(60));
}

void AimedFaults::add_new_sites() {
  const ProbeSite* known = std::exchange(newest_site_, first_probe_site());
  for (const ProbeSite* site = newest_site_; site != known; site = site->next) {
    const std::string_view name = site->name;
    if (!name.starts_with("sim_") && (words_.empty() || contains_any(name, words_)) &&
        world_.random(name).below(100) < percent_)
      steps_[name].sites.push_back(site);
  }
}

void AimedFaults::after_event(uint32_t machine) {
  if (plan_.has_ended()) return set_event_observer(nullptr);
  add_new_sites();
  for (auto& [name, step] : steps_) {
    uint64_t hits = 0;
    for (const ProbeSite* site : step.sites) hits += site->hits.load(std::memory_order_relaxed);
    if (std::exchange(step.hits, hits) == hits) continue;
    for (size_t node = 0; node < target_.nodes(); ++node)
      if (target_.handle(node).index == machine) on_pass(name, ++step.passes, node);
  }
}

// A fault's number is its time in milliseconds, so leaving one out renumbers no other.
void AimedFaults::on_pass(std::string_view step, uint64_t passes, size_t node) {
  RandomStream random = world_.random(step, passes);
  if (world_.now() < next_ || !random.chance(3, 5 + passes)) return;
  next_ = world_.now() + std::max(gap_, Duration::millis(1));
  world_.call_soon([=, this] {
    if (plan_.has_ended()) return;
    plan_.strike(kName, world_.now().nanos() / 1'000'000,
                 [&] { return apply(step, node, random); });
  });
}

std::string AimedFaults::apply(std::string_view step, size_t node, RandomStream random) {
  const FaultKind kind = kinds_[random.below(kinds_.size())];
  // From a round trip to beyond an election.
  const Duration length = Duration::millis(int64_t{2} << random.below(10));
  std::string text = plan_.hit(kind, node, length, random);
  if (text.empty()) return "";
  // A split or a hand-over takes several round trips. The stall lets it overtake the next step.
  if ((kind == FaultKind::kReshape || kind == FaultKind::kMoveLeader) && random.chance(1, 2))
    if (const std::string stall = plan_.hit(FaultKind::kStall, node, length, random);
        !stall.empty())
      text += ", and " + stall;
  return fmt::format("at {}: {}", step, text);
}

}  // namespace kahuna::sim
