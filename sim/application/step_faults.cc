#include "sim/application/step_faults.h"

#include <fmt/core.h>

#include <algorithm>
#include <numeric>

#include "sim/application/timeline.h"

namespace kahuna::sim {
namespace {

enum StepKind : uint8_t { kAppPause, kAppStall, kAppCut, kAppReset, kAppCrash, kAppClock, kNodes };
constexpr uint32_t kStepWeights[] = {44, 7, 24, 7, 11, 3, 4};

// Of a step after a new result. Any other step ages its process by 1.
constexpr uint64_t kStepAge = 4;

struct ClusterKind {
  FaultKind kind;
  uint32_t percent;  // of the seeds
  std::string_view words;
};
constexpr ClusterKind kClusterKinds[] = {
    {FaultKind::kCrash, 30, "a node crashes"},
    {FaultKind::kPower, 15, "a node loses power"},
    {FaultKind::kPause, 20, "a node is paused"},
    {FaultKind::kStall, 15, "a node stalls"},
    {FaultKind::kPartition, 25, "the other nodes cannot reach"},
    {FaultKind::kIsolate, 15, "a node is cut off"},
    {FaultKind::kClog, 15, "a link stops"},
    {FaultKind::kSlowLink, 15, "a link is slow"},
    {FaultKind::kReset, 15, "a connection breaks at"},
    {FaultKind::kStallDisk, 10, "a disk stalls"},
    {FaultKind::kStop, 15, "a node stops"},
    {FaultKind::kMoveLeader, 25, "leadership moves"},
    {FaultKind::kRollingRestart, 5, "all nodes restart, one by one"}};

size_t draw_by_weight(RandomStream& random, std::span<const uint32_t> weights) {
  uint64_t dice = random.below(std::accumulate(weights.begin(), weights.end(), uint64_t{0}));
  size_t index = 0;
  while (dice >= weights[index]) dice -= weights[index++];
  return index;
}

// A little longer than a timeout or a time to live that people choose. The clients' default is 10 s.
Duration draw_outage(RandomStream& random) {
  static constexpr int64_t kSeconds[] = {1, 2, 5, 10, 15, 30, 60};
  static constexpr uint32_t kWeights[] = {1, 2, 3, 8, 3, 3, 1};
  const Duration least = Duration::seconds(kSeconds[draw_by_weight(random, kWeights)]);
  return draw(random, least, least * 8 / 5);
}

// From 1 ms to 1 s.
Duration draw_stall(RandomStream& random) {
  const Duration least = Duration::millis(int64_t{1} << random.below(10));
  return draw(random, least, least * 2);
}

// In percent. A pause matters when the process has just learned something, and a cut when it sends.
uint64_t interest(size_t kind, const MachineStep& step, bool has_advanced, uint64_t index) {
  if (!step.point.empty()) return 200;
  if (kind == kAppCrash && index == 1) return 60;
  if (kind != kAppCut && kind != kAppReset && kind != kNodes)
    return !has_advanced ? 12 : step.sends ? 100 : 200;
  if (!step.sends) return 25;
  // A test makes few requests to other services, and a lost reply is their usual fault.
  if (!step.next.empty() && kind != kNodes) return 300;
  return has_advanced || index == 1 ? 100 : 35;
}

std::string place_of(const MachineStep& step, bool is_before) {
  if (!step.point.empty()) return fmt::format("at the point '{}'", step.point);
  if (!step.sends) return step.next.empty() ? "while it waits" : "before " + step.next;
  return is_before ? "before its request leaves" : "after its request has left";
}

std::string pause_text(const Machine& machine, Duration length, std::string_view place) {
  return fmt::format("{} is paused for {} {}", machine.name(), rounded(length), place);
}

}  // namespace

const std::vector<std::string>& step_fault_names() {
  static const std::vector<std::string> names = {"app-pause", "app-stall", "app-cut",
                                                 "app-reset", "app-crash", "app-clock"};
  return names;
}

Result<ApplicationFaults> draw_application_faults(Spec& spec, std::string_view list) {
  const std::vector<std::string>& names = step_fault_names();
  ApplicationFaults faults{{}, {std::begin(kStepWeights), std::end(kStepWeights)}};
  const bool is_drawn = list.empty() || list == "on";
  if (is_drawn) {
    for (const ClusterKind& each : kClusterKinds)
      faults.of_cluster.set(
          each.kind, spec.flag(fmt::format("fault.{}", name_of(each.kind)), each.percent, 100));
  } else {
    std::vector<std::string> named = split_list(list == "off" ? "" : list);
    for (size_t kind = 0; kind < names.size(); ++kind)
      if (std::erase(named, names[kind]) == 0) faults.weights[kind] = 0;
    std::string known;
    for (const std::string& name : names) known += name + ", ";
    for (const ClusterKind& each : kClusterKinds) {
      faults.of_cluster.set(each.kind, std::erase(named, name_of(each.kind)) > 0);
      known += fmt::format("{}, ", name_of(each.kind));
    }
    if (!named.empty())
      return fail(ErrorCode::kInvalid,
                  fmt::format("there is no fault '{}'; choose among {}or off", named[0], known));
  }
  if (faults.of_cluster.empty()) faults.weights[kNodes] = 0;
  for (const ClusterKind& each : kClusterKinds) {
    const std::string every = fmt::format("fault.{}.every", name_of(each.kind));
    if (faults.of_cluster.has(each.kind) && !spec.pinned(every)) spec.pin(every, "40s");
  }
  // One kind prevails in each seed, since faults of several kinds hide each other's effects.
  if (RandomStream random = spec.stream("app.focus"); std::ranges::max(faults.weights) > 0)
    faults.weights[draw_by_weight(random, faults.weights)] += 400;
  return faults;
}

std::string rounded(Duration length) {
  const double ms = static_cast<double>(length.nanos()) / 1e6;
  return ms < 999 ? fmt::format("{:.3g} ms", ms) : fmt::format("{:.3g} s", ms / 1000);
}

std::string in_plain_words(const FaultRecord& fault) {
  const auto* kind = std::ranges::find(kClusterKinds, fault.kind, &ClusterKind::kind);
  if (kind == std::end(kClusterKinds)) return fault.text;
  std::string text(kind->words);
  if (!fault.text.empty()) text += ":";
  bool is_length = false;
  for (const std::string& word : split_list(fault.text, ' ')) {
    const size_t end = std::min(word.find(','), word.size());
    const auto length = parse_duration(word.substr(0, end));
    text += " " + (is_length && length ? rounded(*length) + word.substr(end) : word);
    is_length = word == "for";
  }
  return text;
}

StepFaults::StepFaults(World& world, Spec& spec, FaultPlan& plan, Outages& outages,
                       const Timeline& timeline, ApplicationFaults faults,
                       std::function<void(Machine&)> crash)
    : world_(world),
      plan_(plan),
      outages_(outages),
      timeline_(timeline),
      faults_(std::move(faults)),
      crash_(std::move(crash)),
      offset_(spec.pick("app.offset", {{8, 70}, {30, 20}, {300, 10}})),
      density_percent_(spec.pick("app.density-percent", {{100, 20}, {200, 50}, {300, 30}})),
      spares_others_(spec.flag("app.spares-others", 80, 100)) {}

void StepFaults::set_active(bool is_active) {
  is_active_ = is_active;
  aimed_pause_.reset();
}

bool StepFaults::on_step(Machine& machine, const MachineStep& step) {
  if (!is_active_ || machine.options().is_spared || std::ranges::max(faults_.weights) == 0 ||
      outages_.affects(machine.handle()))
    return false;
  Progress& progress = progress_[machine.number()];
  const uint64_t results = timeline_.new_results(machine);
  const bool has_advanced = std::exchange(progress.results, results) != results;
  if (has_advanced && resume_aimed_pause()) return false;
  progress.age += has_advanced ? kStepAge : 1;
  const uint64_t number = ++progress.steps * kMachinesMax + machine.number();
  Aim aim{machine, step, number, world_.random("app.step", number)};
  aim.kind = draw_by_weight(aim.random, faults_.weights);
  uint64_t density = density_percent_ * interest(aim.kind, step, has_advanced, progress.steps);
  if (spares_others_ && outages_.are_any()) density /= 8;
  if (aim.random.below(100 * 100 * (progress.age / kStepAge + offset_)) >= density) return false;
  world_.call_soon([this, aim, process = world_.incarnation(machine.handle())]() mutable {
    if (!aim.machine.is_running() || world_.incarnation(aim.machine.handle()) != process) return;
    keeps_holding_ = false;
    if (is_active_ && !outages_.affects(aim.machine.handle())) strike(aim);
    if (!keeps_holding_) aim.machine.release();
  });
  return true;
}

void StepFaults::strike(Aim& aim) {
  if (aim.kind == kNodes) return strike_cluster(aim);
  plan_.strike(step_fault_names()[aim.kind], aim.number, [&] {
    switch (aim.kind) {
      case kAppPause: return long_pause(aim);
      case kAppStall: return pause(aim, draw_stall(aim.random));
      case kAppCut: return cut(aim);
      case kAppReset: return reset(aim);
      case kAppCrash: return crash(aim);
      default: return step_clock(aim);
    }
  });
}

void StepFaults::strike_cluster(Aim& aim) {
  std::vector<FaultKind> kinds;
  for (const ClusterKind& each : kClusterKinds)
    if (faults_.of_cluster.has(each.kind)) kinds.push_back(each.kind);
  plan_.strike(kinds[aim.random.below(kinds.size())], aim.number);
}

std::string StepFaults::long_pause(Aim& aim) {
  if (aimed_pause_ && outages_.affects(aimed_pause_->machine->handle()))
    return pause(aim, draw_outage(aim.random));
  aimed_pause_.reset();
  if (aim.random.chance(3, 5)) return pause(aim, draw_outage(aim.random));
  const Duration longest = Duration::seconds(40);
  std::string text = pause(aim, longest);
  aimed_pause_ = {&aim.machine,
                  plan_.log().size(),
                  world_.now(),
                  world_.now() + longest,
                  place_of(aim.step, keeps_holding_),
                  aim.random};
  return text;
}

bool StepFaults::resume_aimed_pause() {
  if (!aimed_pause_ || world_.now() >= aimed_pause_->until) return false;
  const Duration length = world_.now() - aimed_pause_->from;
  if (length < Duration::millis(500) || aimed_pause_->random.chance(1, 2)) return false;
  const AimedPause pause = *std::exchange(aimed_pause_, std::nullopt);
  plan_.rewrite(pause.record, pause_text(*pause.machine, length, pause.place));
  world_.call_soon([this, machine = pause.machine] { outages_.end(machine->handle()); });
  return true;
}

std::string StepFaults::pause(Aim& aim, Duration length) {
  Machine& machine = aim.machine;
  keeps_holding_ = aim.random.chance(1, 4);
  if (!keeps_holding_) machine.release();
  outages_.pause(machine.handle(), length, [&machine] { machine.release(); });
  return pause_text(machine, length, place_of(aim.step, keeps_holding_));
}

std::string StepFaults::cut(Aim& aim) {
  const Duration length = draw_outage(aim.random);
  const bool loses_reply = aim.step.sends && aim.random.chance(2, 3);
  outages_.cut(aim.machine.handle(), length, loses_reply ? Direction::kInwards : Direction::kBoth);
  return fmt::format("{} {} for {} {}", aim.machine.name(),
                     loses_reply ? "receives nothing" : "is cut off", rounded(length),
                     place_of(aim.step, !loses_reply));
}

std::string StepFaults::reset(Aim& aim) {
  if (!aim.step.sends) return {};
  if (aim.random.chance(1, 4)) {
    keeps_holding_ = true;  // the process runs on, and its next step may hold bytes again
    aim.machine.lose_requests();
    return fmt::format("the connection of {} breaks before its request leaves", aim.machine.name());
  }
  aim.machine.lose_replies();
  return fmt::format("the connection of {} breaks before the reply", aim.machine.name());
}

std::string StepFaults::crash(Aim& aim) {
  if (!aim.machine.options().may_crash) return {};
  const bool is_before = aim.random.chance(1, 2);
  if (!is_before) aim.machine.release();
  crash_(aim.machine);
  return fmt::format("{} crashes {}", aim.machine.name(), place_of(aim.step, is_before));
}

std::string StepFaults::step_clock(Aim& aim) {
  const Duration length = draw_outage(aim.random);
  const bool is_back = aim.random.chance(1, 2);
  world_.clock(aim.machine.handle()).step_wall(length * (is_back ? -1 : 1));
  return fmt::format("the wall clock of {} jumps {} {}", aim.machine.name(), rounded(length),
                     is_back ? "back" : "ahead");
}

}  // namespace kahuna::sim
