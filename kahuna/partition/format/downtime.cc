#include "kahuna/partition/format/downtime.h"

#include <algorithm>
#include <cstring>

#include "runtime/append.h"
#include "runtime/probe.h"

namespace kahuna::partition {
namespace {

// Sums of a few such numbers do not overflow.
constexpr int64_t kClockMsMax = int64_t{1} << 60;

bool is_clock_number(int64_t ms) {
  return -kClockMsMax < ms && ms < kClockMsMax;
}

// `bytes` has at least eight.
int64_t take_clock_number(std::string_view& bytes) {
  int64_t number = 0;
  std::memcpy(&number, bytes.data(), sizeof number);
  bytes.remove_prefix(sizeof number);
  return number;
}

}  // namespace

std::string ClockReport::encode() const {
  std::string bytes(1, begins_term ? '\1' : '\0');
  for (const Reading& each : members)
    append_all(bytes, each.node.value(), each.least_ms, each.most_ms);
  return bytes;
}

std::optional<ClockReport> ClockReport::decode(std::string_view bytes) {
  if (bytes.size() % (3 * sizeof(int64_t)) != 1) return std::nullopt;
  ClockReport report{.begins_term = bytes.front() != '\0', .members = {}};
  for (bytes.remove_prefix(1); !bytes.empty();) {
    Reading& each = report.members.emplace_back();
    each.node = NodeId(static_cast<uint64_t>(take_clock_number(bytes)));
    each.least_ms = take_clock_number(bytes);
    each.most_ms = take_clock_number(bytes);
    if (!is_clock_number(each.least_ms) || !is_clock_number(each.most_ms)) return std::nullopt;
  }
  return report;
}

void Downtime::take(const ClockReport& report, LogTime now) {
  const auto now_ms = static_cast<int64_t>(std::min<uint64_t>(now.value(), kClockMsMax / 2));
  std::map<NodeId, int64_t> next;
  std::vector<int64_t> gaps, shifts;
  for (const auto& [node, least_ms, most_ms] : report.members) {
    if (most_ms > 0) next[node] = most_ms - now_ms;
    const auto origin = origins.find(origins.contains(node) ? node : kAnyMember);
    if (origin == origins.end()) continue;
    if (least_ms > 0) gaps.push_back(least_ms - now_ms - origin->second);
    if (most_ms > 0) shifts.push_back(most_ms - now_ms - origin->second);
  }
  if (report.begins_term && gaps.size() >= (report.members.size() == 1 ? 1 : 2)) {
    std::ranges::sort(gaps);
    const int64_t gap = std::clamp<int64_t>(gaps[(gaps.size() - 1) / 2] - kMarginMs, 0, kGapMsMax);
    if (gap > 0) SOMETIMES(downtime_is_counted);
    total_ms += static_cast<uint64_t>(gap);
  }
  // The clock of an absent member has run too. With one wrong clock, the upper median of the
  // others is never too small. Among three or more, it is not too large either.
  std::ranges::sort(shifts);
  for (const ClockReport::Reading& each : report.members) {
    const auto origin = origins.find(each.node);
    if (shifts.size() < 2 || origin == origins.end()) continue;
    const int64_t moved = origin->second + shifts[shifts.size() / 2];
    if (is_clock_number(moved)) next.try_emplace(each.node, moved);
  }
  origins = std::move(next);
}

std::optional<int64_t> Downtime::wall_ms(LogTime log_time) const {
  if (origins.empty()) return std::nullopt;
  std::vector<int64_t> all;
  all.reserve(origins.size());
  for (const auto& [node, origin] : origins) all.push_back(origin);
  std::ranges::sort(all);
  return all[all.size() / 2] + static_cast<int64_t>(log_time.value());
}

void Downtime::append_to(std::string& bytes) const {
  append_all(bytes, total_ms, uint64_t{origins.size()});
  for (const auto& [node, origin] : origins) append_all(bytes, node.value(), origin);
}

std::optional<Downtime> Downtime::take_from(std::string_view& bytes) {
  constexpr size_t kPairBytes = 2 * sizeof(int64_t);
  if (bytes.size() < kPairBytes) return std::nullopt;
  Downtime downtime;
  downtime.total_ms = static_cast<uint64_t>(take_clock_number(bytes));
  auto count = static_cast<uint64_t>(take_clock_number(bytes));
  if (downtime.total_ms >= kClockMsMax || count > bytes.size() / kPairBytes) return std::nullopt;
  for (; count > 0; --count) {
    const NodeId node(static_cast<uint64_t>(take_clock_number(bytes)));
    const int64_t origin = take_clock_number(bytes);
    if (!is_clock_number(origin)) return std::nullopt;
    downtime.origins[node] = origin;
  }
  return downtime;
}

}  // namespace kahuna::partition
