#include "kahuna/node/transactions/losses.h"

#include <algorithm>
#include <ranges>
#include <utility>

namespace kahuna::node {

void Losses::add(std::vector<std::string> keys, Loss loss, Time now) {
  constexpr size_t kEntryBytes = 320, kKeyBytes = 128;
  size_t bytes = kEntryBytes;
  for (const std::string& key : keys) bytes += kKeyBytes + (2 * key.size());
  for (const auto& [from, to] : loss.restart.certain) bytes += kKeyBytes + from.size() + to.size();
  for (const auto& [from, to] : loss.restart.claims | std::views::keys)
    bytes += kKeyBytes + from.size() + to.size();
  bytes_ += bytes;
  while (!entries_.empty() && (entries_.front()->until <= now || bytes_ > kBytesMax)) {
    bytes_ -= entries_.front()->bytes;
    remove_from_keys(*entries_.front());
    entries_.pop_front();
  }
  Entry& entry = *entries_.emplace_back(
      std::make_unique<Entry>(std::move(keys), std::move(loss), now + kRemembered, bytes));
  for (const std::string& key : entry.keys) {
    std::vector<Entry*>& at_key = by_key_[key];
    if (at_key.size() == kAtOneKeyMax) at_key.erase(at_key.begin());
    at_key.push_back(&entry);
  }
}

Losses::Entry* Losses::find(std::string_view key, uint64_t client, Time now) const {
  if (const auto found = by_key_.find(key); found != by_key_.end())
    for (Entry* entry : found->second)
      if (now < entry->until &&
          (client == 0 ? entry->loss.is_offered : entry->loss.client == client))
        return entry;
  return nullptr;
}

std::optional<Loss> Losses::take(std::string_view key, uint64_t client, Time now) {
  Entry* entry = find(key, client, now);
  if (entry == nullptr) return std::nullopt;
  Loss loss = entry->loss;
  loss.client = client;
  loss.is_offered = client == 0;
  if (client == 0) join_keys(key, loss.restart.claims);
  entry->loss.age = {};  // LOS3
  entry->loss.is_offered = false;
  if (entry->loss.client == client) remove_from_keys(*entry);  // LOS1
  return loss;
}

Timestamp Losses::forget(std::string_view key, uint64_t client, Time now) {
  Timestamp lowest;
  while (Entry* entry = client != 0 ? find(key, client, now) : nullptr) {
    if (const Timestamp age = entry->loss.age; age && (!lowest || age < lowest)) lowest = age;
    remove_from_keys(*entry);
  }
  return lowest;
}

const Loss* Losses::newest(std::string_view key, Time now) const {
  const auto found = by_key_.find(key);
  const Entry* entry = found == by_key_.end() ? nullptr : found->second.back();
  return entry && now < entry->until ? &entry->loss : nullptr;
}

// LOS2. Another reader may have taken the loss of this one, so some taken losses count too.
void Losses::join_keys(std::string_view key, txn::ClaimSet& claims) const {
  const std::vector<Entry*>& at_key = by_key_.find(key)->second;
  const auto offered =
      std::ranges::count_if(at_key, [](const Entry* entry) { return entry->loss.is_offered; });
  for (const Entry* entry : at_key | std::views::reverse | std::views::take(2 * offered))
    for (const auto& [range, claim] : entry->loss.restart.claims) {
      if (claims.size() >= kJoinedKeysMax) return;
      claims[range].exclusive |= claim.exclusive;
    }
}

void Losses::remove_from_keys(Entry& entry) {
  for (const std::string& key : std::exchange(entry.keys, {})) {
    const auto found = by_key_.find(key);
    if (found == by_key_.end()) continue;
    std::erase(found->second, &entry);
    if (found->second.empty()) by_key_.erase(found);
  }
}

}  // namespace kahuna::node
