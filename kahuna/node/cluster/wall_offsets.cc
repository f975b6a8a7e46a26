#include "kahuna/node/cluster/wall_offsets.h"

#include <algorithm>
#include <utility>

#include "kahuna/node/cluster/member_clocks.h"

namespace kahuna::node {
namespace {

// Downtime::kMarginMs covers the first. The fastest message of a window takes less than the second.
constexpr Duration kOffsetTolerance = Duration::millis(100), kOffsetDelay = Duration::millis(200);

bool are_offsets_close(std::optional<Duration> one, std::optional<Duration> other) {
  if (!one || !other) return one == other;
  return *one - *other <= kOffsetTolerance && *other - *one <= kOffsetTolerance;
}

}  // namespace

void WallOffsets::observe(NodeId node, WallTime wall, Time now) {
  const Duration offset = clock_offset(wall, now);
  Bounds& its = bounds_[node];
  its.least = std::max(its.least.value_or(offset), offset);
  if (its.most) its.most = std::max(*its.most, offset);
  const Duration highest = std::max(its.highest.value_or(offset), offset);
  its.highest = highest;
  if (++its.readings < kWindowReadings) return;
  const Duration most = highest + kOffsetDelay;
  its = {.least = highest, .most = std::min(its.most.value_or(most), most), .highest = {}};
}

void WallOffsets::observe_between(NodeId node, WallTime wall, Time sent, Time now) {
  Duration least = clock_offset(wall, now), most = clock_offset(wall, sent);
  Bounds& its = bounds_[node];
  // A slow round trip does not widen the bounds of a clock that has not moved.
  if (its.least && *its.least <= most) least = std::max(least, *its.least);
  if (its.most && *its.most >= least) most = std::min(most, *its.most);
  its = {.least = least, .most = most, .highest = {}};
}

std::optional<std::vector<WallOffset>> WallOffsets::take_changed(std::span<const NodeId> members) {
  std::vector<WallOffset> all;
  all.reserve(members.size());
  for (const NodeId node : members) all.push_back({node, bounds_[node].least, bounds_[node].most});
  const auto is_close = [](const WallOffset& one, const WallOffset& other) {
    return one.node == other.node && are_offsets_close(one.least, other.least) &&
           are_offsets_close(one.most, other.most);
  };
  if (std::ranges::equal(all, taken_, is_close)) return std::nullopt;
  return taken_ = std::move(all);
}

}  // namespace kahuna::node
