#include "kahuna/node/cluster/member_clocks.h"

#include <algorithm>
#include <vector>

#include "runtime/probe.h"

namespace kahuna::node {

Duration clock_offset(WallTime wall, Time now) {
  // The bound lies in 2200, and keeps the differences of offsets from overflowing.
  constexpr int64_t kLatestNanos = Duration::seconds(7'258'118'400).nanos();
  return Duration::nanos(std::clamp<int64_t>(wall.nanos(), 0, kLatestNanos) - now.nanos());
}

void MemberClocks::observe(NodeId node, WallTime wall, Time now) {
  constexpr Duration kStepMin = Duration::millis(250);
  const Duration offset = clock_offset(wall, now);
  Reading& reading = readings_.try_emplace(node, Reading{offset, offset}).first->second;
  const bool is_forward = offset > reading.offset;
  if ((is_forward ? offset - reading.offset : reading.offset - offset) < kStepMin) {
    reading = {offset, offset};
    return;
  }
  if (reading.counts_at == Time::max() || is_forward != (reading.latest > reading.offset))
    reading.counts_at = now + interval_ * 3 / (is_forward ? 1 : 2);
  reading.latest = offset;
}

std::optional<WallTime> MemberClocks::estimate(std::span<const NodeId> members, WallTime passed,
                                               Time now) {
  std::vector<Duration> offsets;
  // Meta's voters can differ from the members for a while, so a leader may have met only a node
  // that is leaving.
  const bool needs_others =
      members.size() > 1 &&
      std::ranges::count_if(members, [this](NodeId node) { return readings_.contains(node); }) < 2;
  for (auto& [node, reading] : readings_) {
    if (!needs_others && std::ranges::find(members, node) == members.end()) continue;
    if (reading.counts_at <= now) {
      SOMETIMES(clock_of_a_member_has_stepped);
      reading = {reading.latest, reading.latest};
    }
    offsets.push_back(reading.offset);
  }
  if (offsets.size() < 2) {
    previous_.reset();
    return std::nullopt;
  }
  std::ranges::sort(offsets);
  previous_ = break_tie(offsets[(offsets.size() - 1) / 2], offsets[offsets.size() / 2],
                        clock_offset(passed, now));
  return WallTime::from_nanos(now.nanos()) + *previous_;
}

// A timeline recovers from a time that is too early, but never from one that is too late. So the
// later clock wins only if the cluster has long passed the earlier one, and is nearer to the later.
Duration MemberClocks::break_tie(Duration lower, Duration upper, Duration passed) const {
  constexpr Duration kDelayMax = Duration::seconds(60);
  if (passed - lower > std::max(kDelayMax, upper - passed)) return upper;
  return std::clamp(std::max(previous_.value_or(lower), passed), lower, upper);
}

}  // namespace kahuna::node
