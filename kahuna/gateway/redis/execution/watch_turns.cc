#include "kahuna/gateway/redis/execution/watch_turns.h"

#include <algorithm>
#include <utility>

#include "runtime/check.h"

namespace kahuna::gateway::redis {
namespace {

constexpr size_t kEntryBytes = 128, kTurnsMax = 1024;

}  // namespace

WatchTurns::Key& WatchTurns::entry(const std::string& key) {
  const auto [found, is_new] = keys_.try_emplace(key);
  if (is_new) bytes_ += kEntryBytes + key.size();
  return found->second;
}

// Hot keys come back with their next loss, but a backoff must stay.
void WatchTurns::trim(Time now) {
  if (bytes_ <= kBytesMax) return;
  bytes_ = 0;
  for (auto it = keys_.begin(); it != keys_.end();) {
    Key& key = it->second;
    key.lost.reset();
    const bool stays = now < std::max(key.own_from, key.others_from) && bytes_ < kBytesMax / 2;
    if (stays) bytes_ += kEntryBytes + it->first.size();
    it = stays ? std::next(it) : keys_.erase(it);
  }
}

void WatchTurns::on_lost(std::set<std::string> keys, Time now) {
  CHECK_LE(keys.size(), kKeysMax);
  const auto lost = std::make_shared<const std::set<std::string>>(std::move(keys));
  const std::scoped_lock lock(mutex_);
  trim(now);
  for (const std::string& name : *lost) {
    Key& key = entry(name);
    bytes_ += kEntryBytes + name.size();
    key.turns = now < key.lost_until ? std::min(key.turns + 1, kTurnsMax) : 1;
    key.lost = lost;
    key.lost_until = now + kLossLasts;
  }
}

bool WatchTurns::is_blocked(const Turn& turn, Time now) {
  return std::ranges::any_of(turn.keys, [&](const std::string& name) {
    const auto found = keys_.find(name);
    return found != keys_.end() && now < found->second.free_from(turn);
  });
}

std::optional<Turn> WatchTurns::take(const std::set<std::string, std::less<>>& watched,
                                     bool has_lost, Time now) {
  if (watched.size() > kKeysMax) return std::nullopt;
  const std::scoped_lock lock(mutex_);
  for (const std::string& name : watched) {
    const auto found = keys_.find(name);
    if (found == keys_.end()) continue;
    const Key& key = found->second;
    if (!key.lost || now >= key.lost_until || (key.turns == 0 && !has_lost)) continue;
    Turn turn{.keys = *key.lost, .is_own = has_lost};
    turn.keys.insert(watched.begin(), watched.end());
    if (is_blocked(turn, now)) return std::nullopt;
    for (const std::string& each : turn.keys)
      if (const auto other = keys_.find(each); other != keys_.end() && other->second.turns > 0)
        --other->second.turns;
    return turn;
  }
  return std::nullopt;
}

bool WatchTurns::begin(Turn& turn, Time now) {
  const std::scoped_lock lock(mutex_);
  if (is_blocked(turn, now)) return false;
  trim(now);
  turn.since = now;
  turn.backoff = turn.lasts * (kBackoff + 1);
  for (const std::string& name : turn.keys) entry(name).free_from(turn) = now + turn.backoff;
  return true;
}

void WatchTurns::settle(Turn& turn, Duration wasted) {
  const Time charged = turn.since + turn.backoff;
  turn.backoff = std::min(wasted, turn.lasts) * (kBackoff + 1);
  const std::scoped_lock lock(mutex_);
  for (const std::string& name : turn.keys) {
    const auto found = keys_.find(name);
    if (found == keys_.end()) continue;
    // A later turn may have a charge of its own there.
    Time& free_from = found->second.free_from(turn);
    free_from = free_from == charged ? turn.since + turn.backoff
                                     : std::max(free_from, turn.since + turn.backoff);
  }
}

}  // namespace kahuna::gateway::redis
