#include "sim/run/pacing.h"

#include <fmt/ranges.h>

#include <algorithm>

#include "sim/workloads/work.h"

namespace kahuna::sim {
namespace {

constexpr Duration kSlice = Duration::seconds(1);

Result<std::optional<std::vector<uint64_t>>> pinned_numbers(Spec& spec, std::string_view name) {
  const auto text = spec.text(name);
  if (!text) return std::nullopt;
  std::vector<uint64_t> numbers;
  for (const std::string& each : split_list(*text == "off" ? "" : *text, '+')) {
    const auto number = parse_number(each);
    if (!number)
      return fail(ErrorCode::kInvalid,
                  fmt::format("{}={}: expected off, or NUMBER+NUMBER", name, *text));
    numbers.push_back(*number);
  }
  return numbers;
}

}  // namespace

Result<Pacing::Options> Pacing::draw(Spec& spec, const RunOptions& run) {
  const bool is_default = run.scenario.empty() && run.workload.empty() && run.faults.empty();
  // A focus pins choices too, but only the user's are binding here.
  const auto is_free = [&](std::string_view name) {
    return is_default &&
           std::ranges::none_of(run.pins, [&](const auto& pin) { return pin.first == name; });
  };
  Options options;
  if (!is_default) spec.preset("storm-max-seconds", "0");
  // A few storms outlast leases, timeouts and the retention.
  options.storm_max = Duration::seconds(
      static_cast<int64_t>(spec.pick("storm-max-seconds", {{2, 50}, {5, 35}, {20, 15}})));
  options.rate_min = is_free("rate") ? 40 : 0;
  options.events_max = spec.pick("events-max", {{is_free("time") ? 80'000 : 0, 1}});
  options.successes = spec.pick("successes", {{is_free("time") ? 50 : 1, 1}});
  ASSIGN_OR_RETURN(options.storms, pinned_numbers(spec, "storms"));
  ASSIGN_OR_RETURN(options.overtime, pinned_numbers(spec, "overtime"));
  return options;
}

void Pacing::begin_faults() {
  has_faults_ = true;
  plan_.begin();
  if (aimed_) aimed_->begin();
}

void Pacing::run_for(Duration length) {
  const TrueTime end = world_.now() + length;
  world_.run_until([&] { return cluster_.run.stuck(); }, end);
  if (going()) world_.run_until(end);
}

bool Pacing::has_many_events(uint64_t percent) const {
  return options_.events_max > 0 && world_.events() * 100 / percent > options_.events_max;
}

void Pacing::run_under_faults(Duration length) {
  // A peace or an upgrade with many events still leaves this time for faults.
  const TrueTime least = world_.now() + Duration::seconds(4), end = world_.now() + length;
  while (going() && world_.now() < end && (world_.now() < least || !has_many_events(100)))
    run_slice(std::min(kSlice, end - world_.now()));
  uint64_t& rate = state_.workload.rate;
  if (rate > 0) rate = std::max(rate, options_.rate_min);
  if (options_.successes > 1) await_successes(options_.successes, Duration::seconds(20));
  await_first_successes(Duration::seconds(60));
}

void Pacing::run_slice(Duration length) {
  const History::Counts before = state_.history.counts();
  run_for(length);
  if (!going() || !has_faults_ || plan_.has_ended()) return;
  const History::Counts& after = state_.history.counts();
  const uint64_t unserved =
      after.fail - before.fail + after.info - before.info + cluster_.clients.open_operations();
  if (after.writes_done > before.writes_done)
    storm_ = {};
  else if (unserved > after.ok - before.ok)
    storm_ = storm_ + length;
  ++slices_;
  const bool is_too_long = options_.storm_max > Duration() && storm_ >= options_.storm_max;
  if (options_.storms ? std::ranges::count(*options_.storms, slices_) == 0 : !is_too_long) return;
  SOMETIMES(sim_storm_ends_early);
  storms_.push_back(slices_);
  storm_ = {};
  world_.call_soon([this] {
    plan_.ease();
    if (aimed_) aimed_->ease();
  });
  run_for({});
}

uint64_t Pacing::workloads_below(uint64_t successes) const {
  if (const auto& pinned = options_.overtime)
    return overtime_.size() < pinned->size() ? (*pinned)[overtime_.size()] : 0;
  if (!options_.owes_work || (successes > 1 && has_many_events(150))) return 0;
  // A selection of operations ends. Its size is no guide, since a plan lists only the issued ones.
  const auto& operations = state_.history.operations();
  if (state_.workload.only &&
      (operations.empty() || operations.back().invoked_at + Duration::seconds(2) < state_.now()))
    return 0;
  const std::vector<Work> work = count_work(state_.workload, state_.history);
  uint64_t lacking = 0;
  for (size_t i = 0; i < work.size(); ++i) {
    // One success of `models` is a test with dozens of calls.
    const uint64_t wanted = work[i].workload == "models" ? (successes + 9) / 10 : successes;
    lacking |= uint64_t{work[i].successes < wanted} << i;
  }
  return lacking;
}

void Pacing::await_successes(uint64_t successes, Duration timeout) {
  for (const TrueTime end = world_.now() + timeout; going();) {
    const uint64_t lacking = world_.now() < end ? workloads_below(successes) : 0;
    overtime_.push_back(lacking);
    if (lacking == 0) return;
    std::vector<Work> work = count_work(state_.workload, {});
    for (size_t i = 0; i < work.size(); ++i) work[i].successes = ~lacking >> i & 1;
    favour_those_without_success(state_.workload, work);
    if (has_faults_ && successes == 1) plan_.thin_out();
    run_slice(kSlice);
  }
}

std::string Pacing::decisions() const {
  std::string text;
  if (!options_.overtime && !overtime_.empty())
    text += fmt::format(" overtime={}", fmt::join(overtime_, "+"));
  if (!options_.storms && !storms_.empty())
    text += fmt::format(" storms={}", fmt::join(storms_, "+"));
  return text;
}

}  // namespace kahuna::sim
