#include "kahuna/node/ordering/read_barriers.h"

#include <algorithm>
#include <utility>

#include "kahuna/partition/format/prefix_ranges.h"
#include "kahuna/partition/state/kinds.h"

namespace kahuna::node {
namespace {

// The positions at which a client's command may write a version of its own.
std::vector<std::string> drawn_at(const partition::Command& command) {
  const partition::Kind& kind = partition::properties_of(command.kind);
  if (kind.keys == partition::KeyPlace::kInWrites && !kind.writes_intents)
    return partition::positions_written(command);
  if (kind.checks_itself) return {};
  return {partition::position_of(command.key)};
}

}  // namespace

bool ReadBarriers::Barrier::covers(const std::vector<std::string>& written) const {
  return std::ranges::any_of(written, [this](const std::string& position) {
    return positions.contains(position) || std::ranges::any_of(ranges, [&](const auto& range) {
             return partition::range_covers(range.start, range.end, position);
           });
  });
}

Result<Time> ReadBarriers::raise(const Name& name,
                                 const std::vector<partition::PositionRange>& reads, Index last,
                                 Time now) {
  if (barriers_.size() >= kMax)
    return fail(ErrorCode::kOverloaded, "too many transactions read keys that change all the time");
  if (barriers_.empty()) deadline_ = Time::max();
  Barrier barrier{.since = last, .until = std::min(now + kLasts, deadline_)};
  for (const partition::PositionRange& read : reads) {
    if (read.end.empty())
      barrier.positions.insert(read.start);
    else
      barrier.ranges.push_back(read);
  }
  return barriers_.emplace(name, std::move(barrier)).first->second.until;
}

bool ReadBarriers::lower(const Name& name, Index applied, Time until) {
  const auto found = barriers_.find(name);
  if (found == barriers_.end()) return false;
  found->second.until = std::min(found->second.until, until);
  // A raise that was sent twice may have brought back a barrier that a write had removed.
  return found->second.since <= applied;
}

void ReadBarriers::expire(Time now) {
  std::erase_if(barriers_, [now](const auto& each) { return each.second.until <= now; });
}

void ReadBarriers::delay(Time now) {
  deadline_ = std::min(deadline_, now + kLasts);
}

void ReadBarriers::proposed(const partition::Command& command) {
  // The leader's own commands, such as an expiry or a split, may concern any key.
  if (partition::find_kind(command.kind)->is_inner) return barriers_.clear();
  const std::vector<std::string> written = drawn_at(command);
  std::erase_if(barriers_, [&](const auto& each) { return each.second.covers(written); });
}

}  // namespace kahuna::node
