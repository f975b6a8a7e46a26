#include "kahuna/gateway/redis/execution/watch_turns.h"

#include <algorithm>
#include <utility>

#include "kahuna/partition/format/position.h"
#include "runtime/check.h"

namespace kahuna::gateway::redis {
namespace {

constexpr size_t kEntryBytes = 128;

void add_claims(txn::ClaimSet& claims, const auto& keys) {
  for (const std::string& key : keys) claims[{partition::position_of(key), {}}].exclusive = true;
}

}  // namespace

void WatchTurns::trim(Time now) {
  if (bytes_ <= kBytesMax) return;
  bytes_ = 0;
  std::erase_if(keys_, [&](const auto& each) {
    const auto& [position, key] = each;
    const bool stays = now < std::max(key.own_from, key.others_from) && bytes_ < kBytesMax / 2;
    if (stays) bytes_ += kEntryBytes + position.size();
    return !stays;
  });
}

void WatchTurns::on_lost(const std::set<std::string>& keys, uint64_t& client, Time now) {
  CHECK_LE(keys.size(), kKeysMax);
  const std::scoped_lock lock(mutex_);
  if (client == 0) client = ++clients_;
  node::Loss loss{.client = client};
  add_claims(loss.restart.claims, keys);
  losses_.add({keys.begin(), keys.end()}, std::move(loss), now);
}

bool WatchTurns::is_blocked(const Turn& turn, Time now) {
  return std::ranges::any_of(turn.claims, [&](const auto& claim) {
    const auto found = keys_.find(claim.first.first);
    return found != keys_.end() && now < found->second.free_from(turn);
  });
}

std::optional<Turn> WatchTurns::take(const std::set<std::string, std::less<>>& watched,
                                     uint64_t client, Time now) {
  if (watched.size() > kKeysMax) return std::nullopt;
  const std::scoped_lock lock(mutex_);
  for (const uint64_t reader : {client, uint64_t{0}})
    for (const std::string& key : watched)
      if (std::optional<node::Loss> loss = losses_.take(key, reader, now)) {
        Turn turn{.claims = std::move(loss->restart.claims), .is_own = reader != 0};
        add_claims(turn.claims, watched);
        return is_blocked(turn, now) ? std::nullopt : std::optional(std::move(turn));
      }
  return std::nullopt;
}

bool WatchTurns::begin(Turn& turn, Time now) {
  const std::scoped_lock lock(mutex_);
  if (is_blocked(turn, now)) return false;
  trim(now);
  turn.since = now;
  turn.backoff = turn.lasts * (kBackoff + 1);
  for (const auto& [range, claim] : turn.claims) {
    const auto [found, is_new] = keys_.try_emplace(range.first);
    if (is_new) bytes_ += kEntryBytes + range.first.size();
    found->second.free_from(turn) = now + turn.backoff;
  }
  return true;
}

void WatchTurns::settle(Turn& turn, Duration wasted) {
  const Time charged = turn.since + turn.backoff;
  turn.backoff = std::min(wasted, turn.lasts) * (kBackoff + 1);
  const std::scoped_lock lock(mutex_);
  for (const auto& [range, claim] : turn.claims) {
    const auto found = keys_.find(range.first);
    if (found == keys_.end()) continue;
    // A later turn may have a charge of its own there.
    Time& free_from = found->second.free_from(turn);
    free_from = free_from == charged ? turn.since + turn.backoff
                                     : std::max(free_from, turn.since + turn.backoff);
  }
}

}  // namespace kahuna::gateway::redis
