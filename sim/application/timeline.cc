#include "sim/application/timeline.h"

#include <fmt/core.h>

#include <algorithm>

#include "kahuna/text/encoding.h"
#include "sim/application/step_faults.h"

namespace kahuna::sim {
namespace {

std::string one_line(std::string_view text) {
  const bool is_long = text.size() > Timeline::kTextBytesMax;
  return text::printable(text.substr(0, Timeline::kTextBytesMax)) + (is_long ? "..." : "");
}

std::string line_at(TrueTime at, std::string_view subject, std::string_view text,
                    const RunReport& report) {
  size_t width = 5;
  for (const std::string& name : report.recording.machines) width = std::max(width, name.size());
  return fmt::format("{:11.4f}  {:<{}}  {}",
                     static_cast<double>((at - report.faults_from).nanos()) / 1e9, subject, width,
                     text);
}

}  // namespace

uint64_t Timeline::add(const Machine& machine, CallOutcome outcome, std::string_view text) {
  if (added_ >= kKeptMax) calls_.erase(added_ - kKeptMax / 2);
  calls_[added_] = {world_.now(), world_.now(), machine.number(), outcome, one_line(text)};
  return added_++;
}

uint64_t Timeline::begin(const Machine& machine, std::string_view text) {
  const bool is_work = !machine.options().is_spared;
  work_.attempts += is_work;
  work_.unknown += is_work;
  open_[added_] = {machine.number(), is_work};
  return add(machine, CallOutcome::kOpen, text);
}

void Timeline::end(uint64_t number, CallOutcome outcome, std::string_view result) {
  const auto open = open_.extract(number);
  if (!open) return;
  if (open.mapped().is_work) {
    work_.successes += outcome == CallOutcome::kOk;
    work_.unknown -= outcome == CallOutcome::kOk || outcome == CallOutcome::kFailed;
  }
  const auto kept = calls_.find(number);
  if (kept == calls_.end()) return;
  Recording::Call& call = kept->second;
  call.to = world_.now();
  call.outcome = outcome;
  if (!result.empty()) call.text += " -> " + one_line(result);
  if (outcome == CallOutcome::kOk) count_result(call.machine, call.text);
}

void Timeline::count_result(size_t machine, std::string_view text) {
  Results& results = results_[machine];
  const uint64_t hash = hash64(as_bytes(text));
  if (!std::ranges::count(results.recent, hash))
    results.recent[results.count++ % results.recent.size()] = hash;
}

uint64_t Timeline::new_results(const Machine& machine) const {
  const auto found = results_.find(machine.number());
  return found == results_.end() ? 0 : found->second.count;
}

void Timeline::note(const Machine& machine, std::string_view text) {
  add(machine, CallOutcome::kNote, text);
  count_result(machine.number(), text);
}

void Timeline::abandon(const Machine& machine) {
  std::vector<uint64_t> numbers;
  for (const auto& [number, open] : open_)
    if (open.machine == machine.number()) numbers.push_back(number);
  for (const uint64_t number : numbers) end(number, CallOutcome::kUnknown, "no reply");
}

void Timeline::write_to(RunReport& report) const {
  report.work = {work_};
  for (const auto& [number, call] : calls_) {
    report.recording.calls.push_back(call);
    if (call.outcome == CallOutcome::kOpen) report.recording.calls.back().to = world_.now();
  }
}

std::string line_of(const Recording::Call& call, const RunReport& report) {
  std::string text = call.text;
  if (call.outcome == CallOutcome::kNote) text = "# " + text;
  if (call.outcome == CallOutcome::kOpen) text += " (still waits)";
  if (call.to - call.from >= Duration::millis(100))
    text += " [" + rounded(call.to - call.from) + "]";
  return line_at(call.from, report.recording.machines[call.machine], text, report);
}

std::string explain(const RunReport& report) {
  constexpr size_t kLinesMax = 60;
  std::multimap<TrueTime, std::string> lines;
  for (const Recording::Call& call : report.recording.calls)
    lines.emplace(call.from, line_of(call, report));
  const size_t faults = report.fault_log.size();
  std::string text = faults == 0 ? "No random fault is needed.\n"
                                 : fmt::format("{} fault{}:\n", faults, faults == 1 ? "" : "s");
  for (const FaultRecord& fault : report.fault_log) {
    if (&fault < report.fault_log.data() + kLinesMax) text += "  " + in_plain_words(fault) + "\n";
    lines.emplace(fault.at, line_at(fault.at, "FAULT", in_plain_words(fault), report));
  }
  if (lines.empty()) return text;
  text += "\nSeconds since the processes started, and their calls:\n";
  size_t left_out = lines.size() - std::min(lines.size(), kLinesMax);
  if (left_out > 0) text += fmt::format("  ({} earlier lines are in the report)\n", left_out);
  for (const auto& [at, line] : lines) {
    if (left_out == 0) text += line + "\n";
    left_out -= left_out > 0;
  }
  return text;
}

}  // namespace kahuna::sim
