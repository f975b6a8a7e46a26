#include "sim/cluster/observers/index_checker.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "kahuna/partition/state/list.h"
#include "runtime/probe.h"

namespace kahuna::sim {
namespace {

using Keys = std::vector<std::string>;
using partition::StateMachine;

// A check follows so many entries, and one more for each key. So checks cost a share of the run.
constexpr uint64_t kEntriesBetweenChecks = 50;
constexpr size_t kListedAtOnce = 7;

Result<Keys> list_all(StateMachine& state, Timestamp at) {
  Keys keys;
  std::string from;
  do {
    ASSIGN_OR_RETURN(const auto page, state.list({.from = from, .limit = kListedAtOnce, .at = at}));
    for (const partition::ListItem& item : page.items) {
      ASSIGN_OR_RETURN(const auto seen, state.seen(partition::position_of(item.key), at));
      const bool is_right = seen.revision == item.revision && seen.version == item.version;
      keys.push_back(is_right ? item.key : item.key + " of another revision");
    }
    from = page.next;
  } while (!from.empty());
  return keys;
}

Result<uint64_t> count_bucket(StateMachine& state, std::string_view bucket, Timestamp at) {
  uint64_t count = 0;
  std::string cursor;
  do {
    ASSIGN_OR_RETURN(const auto page, state.scan({.bucket = bucket,
                                                  .cursor = cursor,
                                                  .limit = 1,
                                                  .only = partition::ScanRequest::Only::kCount,
                                                  .at = at}));
    count += page.count;
    cursor = page.cursor;
  } while (!cursor.empty());
  return count;
}

// An error of the state is no violation: its disk may fail, and its indexes may be incomplete.
std::optional<std::string> compare_indexes(StateMachine& state, const Keys& keys, Timestamp at) {
  if (const auto listed = list_all(state, at); listed && *listed != keys)
    return fmt::format("lists {} keys, and has {} that are not the same", listed->size(),
                       keys.size());
  if (const auto count = state.count(at); count && *count && **count != keys.size())
    return fmt::format("counts {} keys, and has {}", **count, keys.size());
  if (keys.empty()) return std::nullopt;
  const std::string bucket(partition::space_of(keys[keys.size() / 2]));
  const auto inside = static_cast<uint64_t>(std::ranges::count_if(
      keys, [&](const auto& key) { return key != bucket && partition::space_of(key) == bucket; }));
  if (const auto count = count_bucket(state, bucket, at); count && *count != inside)
    return fmt::format("counts {} keys in the bucket {}, and has {}", *count, bucket, inside);
  return std::nullopt;
}

// Validates the bucket of `key` as a transaction would, with room for its live keys only. So every
// run with a deletion crosses the limit of a range.
std::optional<std::string> compare_validation(StateMachine& state,
                                              const std::set<std::string>& positions,
                                              const std::string& key, Timestamp since,
                                              Timestamp at) {
  const std::string bucket(partition::space_of(key));
  const partition::PositionRange range{partition::position_in(bucket, bucket + "/"),
                                       partition::position_in(bucket, bucket + "0")};
  if (!state.descriptor().covers(range)) return std::nullopt;
  size_t live = 0;
  uint64_t sum = 0;
  Timestamp newest;
  for (auto it = positions.lower_bound(range.start); it != positions.end() && *it < range.end;
       ++it) {
    const auto seen = state.seen(*it, at);
    if (!seen) return std::nullopt;
    newest = std::max(newest, seen->version);
    live += seen->alive ? 1 : 0;
    if (seen->alive)
      sum = partition::add_to_sum(sum, partition::key_of(*it), seen->revision.value());
  }
  size_t rows = live + 1;
  if (const auto found = state.sum_of(range, rows, at); found && (*found != sum || rows != 1))
    return fmt::format("does not sum up just the {} keys of the bucket {}", live, bucket);
  for (const Timestamp time : {since, newest, newest ? newest.prev() : newest}) {
    std::string next;
    const auto unchanged = state.is_unchanged(range, time, at, rows = live + 1, next);
    if (unchanged && (*unchanged != (newest <= time) || !next.empty()))
      return fmt::format("is wrong about changes of the bucket {} since {}", bucket, time.value());
  }
  return std::nullopt;
}

}  // namespace

std::optional<std::string> IndexChecker::on_apply(StateMachine& state, Timestamp horizon) {
  for (const StateMachine::Changed& change : state.changed())
    if (!change.was_alive && partition::is_user_key(change.position) &&
        partition::is_listed(change.position))
      positions_.insert(change.position);
  if (++credit_ < kEntriesBetweenChecks + positions_.size()) return std::nullopt;
  credit_ = 0;
  const Timestamp earlier = std::exchange(earlier_, state.last_version());
  const bool is_kept = earlier >= std::max(horizon, state.horizon());
  const Timestamp at = ++checks_ % 2 == 0 && is_kept ? earlier : kLatest;
  Keys keys;
  for (const std::string& position : positions_) {
    if (!state.descriptor().contains(position)) continue;
    const auto seen = state.seen(position, at);
    if (!seen) return std::nullopt;
    if (seen->alive) keys.push_back(partition::key_of(position));
  }
  std::ranges::sort(keys);
  SOMETIMES(sim_checks_the_indexes);
  auto wrong = compare_indexes(state, keys, at);
  if (!wrong && !positions_.empty()) {
    constexpr uint64_t kStride = 7919;  // a prime, so that the checks come to all buckets
    const auto place = static_cast<ptrdiff_t>(checks_ * kStride % positions_.size());
    wrong = compare_validation(
        state, positions_, partition::key_of(*std::next(positions_.begin(), place)), earlier, at);
  }
  if (!wrong) return std::nullopt;
  return fmt::format("partition {} at entry {} and time {}: {}", state.descriptor().id.value(),
                     state.applied().index.value(), at.value(), *wrong);
}

}  // namespace kahuna::sim
