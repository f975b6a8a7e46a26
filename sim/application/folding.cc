#include "sim/application/folding.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <span>

#include "sim/application/call_text.h"
#include "sim/application/step_faults.h"

namespace kahuna::sim {
namespace {

constexpr size_t kRepeatsMin = 3, kRepeatsAcrossWritesMin = 10;
constexpr size_t kCycleBytesMax = 260;

struct Series {
  std::vector<size_t> calls;  // indexes of entries
  Duration longest;           // between the ends of two calls
  bool spans_a_write = false;
};

bool is_much_longer(Duration one, Duration other) {
  return one > other * 3 + Duration::millis(500);
}

// Sorts the calls of one process into series.
class SeriesFinder {
 public:
  explicit SeriesFinder(std::span<const TimelineEntry> entries) : entries_(entries) {}

  void add(size_t index) {
    const TimelineEntry& entry = entries_[index];
    const CallRequest& request = entry.request;
    if (request.effect == CallEffect::kWrite) {
      polls_.clear();
      last_write_ = index;
      if (request.subject != 0) renewals_.erase(request.subject);
      return;
    }
    if (entry.result.outcome == CallOutcome::kOpen) return;
    ByShape& current = request.effect == CallEffect::kNone ? polls_ : renewals_[request.subject];
    const auto found = current.find(request.shape);
    if (found != current.end() && extend(series_[found->second], index)) return;
    current[request.shape] = series_.size();
    series_.push_back({{index}});
  }

  // In the order of their first calls.
  std::vector<Series> take() {
    std::erase_if(series_, [](const Series& each) {
      return each.calls.size() < (each.spans_a_write ? kRepeatsAcrossWritesMin : kRepeatsMin);
    });
    return std::move(series_);
  }

 private:
  using ByShape = std::map<uint64_t, size_t>;  // indexes of the series that may go on

  bool extend(Series& series, size_t index) const {
    const TimelineEntry &last = entries_[series.calls.back()], &next = entries_[index];
    if (next.result.outcome != last.result.outcome || next.result.shape != last.result.shape ||
        next.result.countdown > last.result.countdown)
      return false;
    const Duration interval = next.to - last.to;
    const size_t count = series.calls.size();
    if (count == 1 ? is_much_longer(last.to - last.from, interval)
                   : is_much_longer(interval, series.longest))
      return false;
    if (count == 2 && is_much_longer(series.longest, interval)) return false;
    series.longest = std::max(series.longest, interval);
    series.spans_a_write |= last_write_ > series.calls.back();
    series.calls.push_back(index);
    return true;
  }

  std::span<const TimelineEntry> entries_;
  std::vector<Series> series_;
  size_t last_write_ = 0;
  ByShape polls_;
  std::map<uint64_t, ByShape> renewals_;  // by subject
};

// Whether each call of `next` falls between the end of a round of `cycle` and the next round.
bool continues_cycle(std::span<const Series> cycle, const Series& next) {
  const std::vector<size_t>&first = cycle.front().calls, &last = cycle.back().calls;
  if (next.calls.size() > last.size() || next.calls.size() + 1 < first.size()) return false;
  for (size_t i = 0; i < next.calls.size(); ++i)
    if (next.calls[i] < last[i] || (i + 1 < first.size() && next.calls[i] > first[i + 1]))
      return false;
  return true;
}

std::string cycle_text(std::span<const Series> cycle, std::span<const TimelineEntry> entries) {
  std::string text;
  for (const Series& series : cycle) {
    const TimelineEntry &first = entries[series.calls.front()],
                        &last = entries[series.calls.back()];
    add_item(text, first.text(), "; ");
    if (last.result.text != first.result.text) text += " ... " + last.result.text;
    if (last.request.text != first.request.text) text += " (arguments vary)";
  }
  return text;
}

void fold_cycle(std::span<const Series> cycle, std::span<TimelineEntry> entries,
                std::vector<bool>& is_gone) {
  const std::string text = cycle_text(cycle, entries);
  if (cycle.size() > 1 && text.size() > kCycleBytesMax) {
    for (const Series& series : cycle) fold_cycle({&series, 1}, entries, is_gone);
    return;
  }
  const size_t first = cycle[0].calls[0];
  TimelineEntry& line = entries[first];
  for (const Series& series : cycle)
    for (const size_t index : series.calls) {
      line.to = std::max(line.to, entries[index].to);
      is_gone[index] = index != first;
    }
  line.request = {
      fmt::format("{} times in {}: {}", cycle[0].calls.size(), rounded(line.to - line.from), text)};
  line.result.text.clear();
  line.is_folded = true;
}

}  // namespace

std::vector<TimelineEntry> fold_repeats(std::vector<TimelineEntry> entries) {
  std::map<std::pair<size_t, uint64_t>, SeriesFinder> finders;  // by machine and epoch
  for (size_t i = 0; i < entries.size(); ++i)
    finders.try_emplace({entries[i].machine, entries[i].epoch}, entries).first->second.add(i);
  std::vector<bool> is_gone(entries.size());
  for (auto& [process, finder] : finders) {
    std::vector<Series> all = finder.take();
    for (std::span<Series> rest = all; !rest.empty();) {
      size_t length = 1;
      while (length < rest.size() && continues_cycle(rest.first(length), rest[length])) ++length;
      // The calls of an incomplete last round keep their own lines.
      for (Series& series : rest.first(length)) series.calls.resize(rest[length - 1].calls.size());
      fold_cycle(rest.first(length), entries, is_gone);
      rest = rest.subspan(length);
    }
  }
  std::vector<TimelineEntry> lines;
  for (size_t i = 0; i < entries.size(); ++i)
    if (!is_gone[i]) lines.push_back(std::move(entries[i]));
  return lines;
}

}  // namespace kahuna::sim
