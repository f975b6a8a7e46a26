#include "sim/application/timeline.h"

#include <fmt/core.h>

#include <algorithm>

#include "kahuna/text/encoding.h"
#include "sim/application/call_text.h"
#include "sim/application/client_calls.h"
#include "sim/application/folding.h"
#include "sim/application/step_faults.h"

namespace kahuna::sim {
namespace {

constexpr Duration kLongCall = Duration::millis(100);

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

Recording::Call recorded(const TimelineEntry& entry) {
  return {entry.from, entry.to, entry.machine, entry.result.outcome,
          entry.text() + (entry.place.empty() ? "" : "  (" + entry.place + ")")};
}

}  // namespace

TimelineEntry& Timeline::add(const Machine& machine, CallRequest request) {
  if (added_ >= kKeptMax) entries_.erase(added_ - kKeptMax / 2);
  if (request.shape == 0) request.shape = shape_of(request.text);
  request.text = one_line(request.text);
  const uint64_t epoch = epochs_[machine.number()] + (added_ >= kKeptMax / 2);
  return entries_[added_++] = {now(), now(), machine.number(), epoch, std::move(request)};
}

TimelineEntry* Timeline::find_open(uint64_t number) {
  const auto kept = entries_.find(number);
  return kept != entries_.end() && open_.contains(number) ? &kept->second : nullptr;
}

void Timeline::set_place(std::string_view place) {
  place_ = one_line(place);
}

uint64_t Timeline::begin(const Machine& machine, CallRequest request) {
  const bool is_work = !machine.options().is_spared && request.role == CallRequest::Role::kWork;
  work_.attempts += is_work;
  work_.unknown += is_work;
  if (is_work) {
    const uint64_t previous = std::exchange(last_calls_[machine.number()], work_.attempts);
    ++interleaved_.attempts;
    interleaved_.successes += previous != 0 && previous + 1 != work_.attempts;
  }
  const uint64_t number = added_;
  open_[number] = {machine.number(), is_work, request.role == CallRequest::Role::kHandshake};
  add(machine, std::move(request)).place = place_;
  return number;
}

void Timeline::set_effect(uint64_t number, CallEffect effect) {
  if (TimelineEntry* entry = find_open(number)) entry->request.effect = effect;
}

void Timeline::end(uint64_t number, CallResult result) {
  TimelineEntry* entry = find_open(number);
  const CallOutcome outcome = result.outcome;
  if (const auto open = open_.extract(number); open && open.mapped().is_work) {
    work_.successes += outcome == CallOutcome::kOk;
    work_.unknown -= outcome == CallOutcome::kOk || outcome == CallOutcome::kFailed;
  }
  if (!entry) return;
  if (result.shape == 0) result.shape = shape_of(result.text);
  result.text = one_line(result.text);
  entry->to = now();
  entry->result = std::move(result);
  if (outcome == CallOutcome::kOk) count_result(*entry);
}

void Timeline::drop(uint64_t number) {
  if (open_.erase(number) > 0) entries_.erase(number);
}

uint64_t Timeline::begin(const Machine& machine, std::string_view text) {
  return begin(machine, client_request(text));
}

void Timeline::end(uint64_t number, CallOutcome outcome, std::string_view result) {
  if (TimelineEntry* entry = find_open(number))
    entry->request.effect = client_effect(entry->request, outcome, result);
  end(number, {outcome, std::string(result)});
}

void Timeline::count_result(const TimelineEntry& entry) {
  Results& results = results_[entry.machine];
  const uint64_t hash = entry.request.effect == CallEffect::kWrite
                            ? shape_of(entry.text())
                            : entry.request.shape * 31 + entry.result.shape;
  if (!std::ranges::count(results.recent, hash))
    results.recent[results.count++ % results.recent.size()] = hash;
}

uint64_t Timeline::new_results(const Machine& machine) const {
  const auto found = results_.find(machine.number());
  return found == results_.end() ? 0 : found->second.count;
}

void Timeline::note(const Machine& machine, std::string_view text) {
  TimelineEntry& entry = add(machine, {std::string(text)});
  entry.result.outcome = CallOutcome::kNote;
  count_result(entry);
}

void Timeline::abandon(const Machine& machine) {
  ++epochs_[machine.number()];
  for (auto next = open_.begin(); next != open_.end();) {
    const auto [number, open] = *next++;
    if (open.machine != machine.number()) continue;
    if (open.is_handshake)
      drop(number);
    else
      end(number, {CallOutcome::kUnknown, "no reply"});
  }
}

std::vector<TimelineEntry> Timeline::entries() const {
  std::vector<TimelineEntry> all;
  bool has_gap = added_ > kKeptMax;
  for (const auto& [number, entry] : entries_) {
    if (number >= kKeptMax / 2 && std::exchange(has_gap, false))
      all.push_back({.from = entry.from,
                     .to = entry.from,
                     .request = {fmt::format("{} calls are left out here", added_ - kKeptMax)},
                     .result = {CallOutcome::kNote}});
    const bool is_open = entry.result.outcome == CallOutcome::kOpen;
    const bool is_handshake = entry.request.role == CallRequest::Role::kHandshake;
    if (is_open && is_handshake && now() - entry.from < kLongCall) continue;
    all.push_back(entry);
    if (is_open) all.back().to = now();
  }
  return all;
}

void Timeline::write_to(RunReport& report, bool folds) const {
  constexpr size_t kAtEachEndMax = 10'000;
  report.work = {work_, interleaved_};
  const std::vector<TimelineEntry> all = folds ? fold_repeats(entries()) : entries();
  for (size_t i = 0; i < all.size(); ++i)
    if (i < kAtEachEndMax || all.size() - i <= kAtEachEndMax)
      report.recording.calls.push_back(recorded(all[i]));
}

std::string line_of(const Recording::Call& call, const RunReport& report) {
  std::string text = call.text;
  if (call.outcome == CallOutcome::kNote) text = "# " + text;
  if (call.outcome == CallOutcome::kOpen) text += " (still waits)";
  if (call.to - call.from >= kLongCall) text += " [" + rounded(call.to - call.from) + "]";
  return line_at(call.from, report.recording.machines[call.machine], text, report);
}

std::string Timeline::explain(const RunReport& report) const {
  constexpr size_t kLinesMax = 60;
  struct Line {
    TrueTime from, to;
    size_t order;
    std::string text;
  };
  std::vector<Line> lines;
  for (const TimelineEntry& entry : fold_repeats(entries())) {
    Recording::Call call = recorded(entry);
    if (entry.is_folded) call.to = call.from;  // the text has the span
    lines.push_back({entry.from, entry.to, lines.size(), line_of(call, report)});
  }
  const std::vector<FaultRecord> happened = report.happened();
  const size_t faults = happened.size();
  std::string text = faults == 0 ? "No random fault is needed.\n"
                                 : fmt::format("{} fault{}:\n", faults, faults == 1 ? "" : "s");
  for (const FaultRecord& fault : happened) {
    if (&fault < happened.data() + kLinesMax) text += "  " + in_plain_words(fault) + "\n";
    lines.push_back({fault.at, fault.at, lines.size(),
                     line_at(fault.at, "FAULT", in_plain_words(fault), report)});
  }
  if (lines.empty()) return text;
  text += "\nSeconds since the processes started, and their calls:\n";
  const size_t left_out = lines.size() - std::min(lines.size(), kLinesMax);
  if (left_out > 0) text += fmt::format("  ({} earlier lines are in the report)\n", left_out);
  // The lines that end last stay, since a renewal or a wait may have begun long before the failure.
  std::ranges::stable_sort(lines, {}, &Line::to);
  lines.erase(lines.begin(), lines.begin() + static_cast<ptrdiff_t>(left_out));
  std::ranges::sort(lines, {}, [](const Line& line) { return std::pair(line.from, line.order); });
  for (const Line& line : lines) text += line.text + "\n";
  return text;
}

}  // namespace kahuna::sim
