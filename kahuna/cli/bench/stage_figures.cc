#include "kahuna/cli/bench/stage_figures.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <set>

#include "kahuna/cli/output/text.h"

namespace kahuna::cli {
namespace {

uint64_t counter_in(const Json& number) {
  uint64_t value = 0;
  std::from_chars(number.text.data(), number.text.data() + number.text.size(), value);
  return value;
}

std::vector<uint64_t> counters_in(const Json& list) {
  std::vector<uint64_t> all;
  for (const Json& each : list.items) all.push_back(counter_in(each));
  return all;
}

}  // namespace

StageFigures::StageFigures(const StatusByName& before, const StatusByName& after) {
  std::set<std::string> names;
  for (const StatusByName* reading : {&before, &after}) {
    for (const auto& [name, status] : *reading) {
      names.insert(name);
      for (const Json& member : status["members"].items)
        if (member["state"].text != "removed") names.insert(member["name"].text);
    }
  }
  for (const std::string& name : names) {
    const bool counts =
        before.contains(name) && after.contains(name) && add(before.at(name), after.at(name));
    (counts ? counted_ : left_out_).push_back(name);
  }
  std::erase_if(stages_, [](const Stage& stage) { return stage.count == 0; });
}

bool StageFigures::add(const Json& before, const Json& after) {
  if (before["node"].text != after["node"].text || before["boot"].text != after["boot"].text)
    return false;
  const std::vector<uint64_t> bounds = counters_in(after["stages"]["bounds_us"]);
  if (bounds_us_.empty()) bounds_us_ = bounds;
  if (bounds.empty() || bounds != bounds_us_) return false;
  std::vector<Stage> sums = stages_;
  for (const std::string& name : after["stages"]["reached"].names) {
    const Json& first = before["stages"]["reached"][name];
    const Json& last = after["stages"]["reached"][name];
    auto sum = std::ranges::find(sums, name, &Stage::name);
    if (sum == sums.end()) sum = sums.insert(sum, Stage{.name = name});
    std::vector<uint64_t> from = counters_in(first["counts"]), to = counters_in(last["counts"]);
    for (auto* counts : {&from, &to, &sum->counts}) counts->resize(bounds.size() + 1);
    for (size_t i = 0; i < to.size(); ++i) {
      if (to[i] < from[i]) return false;  // one of the node's loops did not answer in time
      sum->counts[i] += to[i] - from[i];
      sum->count += to[i] - from[i];
    }
    sum->nanos += counter_in(last["sum_ns"]) - counter_in(first["sum_ns"]);
  }
  stages_ = std::move(sums);
  return true;
}

// Assumes that the times within a range are spread evenly.
Duration StageFigures::percentile(const Stage& stage, double share) const {
  double rank = share * static_cast<double>(stage.count), from_us = 0;
  for (size_t i = 0; i < bounds_us_.size(); ++i) {
    const auto count = static_cast<double>(stage.counts[i]);
    const auto to_us = static_cast<double>(bounds_us_[i]);
    if (rank <= count)
      return Duration::nanos(
          static_cast<int64_t>((from_us + (to_us - from_us) * rank / count) * 1000));
    rank -= count;
    from_us = to_us;
  }
  return Duration::micros(static_cast<int64_t>(bounds_us_.back()));
}

std::vector<Duration> StageFigures::times_of(const Stage& stage) const {
  std::vector<Duration> times{Duration::nanos(static_cast<int64_t>(stage.nanos / stage.count))};
  for (const double share : {0.5, 0.9, 0.99, 0.999}) times.push_back(percentile(stage, share));
  return times;
}

std::string StageFigures::text() const {
  std::vector<std::vector<std::string>> rows = {
      {"stage", "count", "mean", "p50", "p90", "p99", "p99.9"}};
  for (const Stage& stage : stages_) {
    rows.push_back({stage.name, std::to_string(stage.count)});
    for (const Duration time : times_of(stage)) rows.back().push_back(short_duration(time));
  }
  std::string out = "no stages: the nodes reported no durable writes in that time\n";
  if (!stages_.empty())
    out = fmt::format("time since the leader received a write, on {}:\n{}",
                      fmt::join(counted_, ", "), table(rows));
  if (!left_out_.empty())
    out += fmt::format("left out: {} (no answer, restarted, or another release)\n",
                       fmt::join(left_out_, ", "));
  return out;
}

std::string StageFigures::json() const {
  Object stages;
  for (const Stage& stage : stages_) {
    const std::vector<Duration> times = times_of(stage);
    Object out;
    out.number("count", stage.count).raw("mean", micros(times[0])).raw("p50", micros(times[1]));
    out.raw("p90", micros(times[2])).raw("p99", micros(times[3])).raw("p99.9", micros(times[4]));
    stages.object(stage.name, out);
  }
  return Object()
      .values("nodes", counted_)
      .values("left_out", left_out_)
      .object("since_received_us", stages)
      .take();
}

}  // namespace kahuna::cli
