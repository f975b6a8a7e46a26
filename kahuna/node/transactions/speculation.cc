#include "kahuna/node/transactions/speculation.h"

#include <algorithm>
#include <utility>

namespace kahuna::node {
namespace {

constexpr Duration kCredit = Speculation::kBurst * Speculation::kWasteDivisor;
// A paused client must not turn the locks of a busy key off for long.
constexpr Duration kPauseMax = kShortLock * Speculation::kWasteDivisor;

}  // namespace

Speculation::Key* Speculation::find(std::string_view position) {
  const auto found = keys_.find(position);
  return found == keys_.end() ? nullptr : &found->second;
}

bool Speculation::allows(std::string_view position, Time now) const {
  const auto found = empty(now) ? keys_.end() : keys_.find(position);
  return found != keys_.end() && now < found->second.contended_until &&
         found->second.paid_at <= now + kCredit;  // SPC2
}

Duration Speculation::lasts(std::string_view position, Time now) const {
  const auto found = keys_.find(position);
  // SPC2. Writers that wait for an unused lock hold their other locks longer, which would raise
  // `usual` in turn.
  const bool has_credit = found != keys_.end() && found->second.paid_at <= now + kCredit;
  return has_credit ? usual_length(position) : kLastsMin;
}

Duration Speculation::usual_length(std::string_view position) const {
  const auto found = keys_.find(position);
  const Duration usual = found != keys_.end() ? found->second.usual : Duration();
  return std::min(kLastsMin + usual * 2, kShortLock);  // SPC1
}

Duration Speculation::lasts(std::span<const LockRange> ranges, Time now) const {
  Duration longest = kLastsMin;
  for (const LockRange& range : ranges) {
    const auto found = keys_.find(range.from);
    if (found != keys_.end() && found->second.paid_at > now + kCredit) return kLastsMin;  // SPC2
    longest = std::max(longest, lasts(range.from, now));
  }
  return longest;
}

void Speculation::on_conflict(std::string_view position, Time now) {
  // Hot keys come back with their next conflict.
  if (bytes_ > kBytesMax || now >= until_ + kPauseMax) {
    keys_.clear();
    bytes_ = 0;
  }
  Key* key = find(position);
  if (key == nullptr) {
    constexpr size_t kEntryBytes = 128;
    key = &keys_[std::string(position)];
    bytes_ += kEntryBytes + position.size();
  }
  until_ = key->contended_until = now + kRemembered;
}

void Speculation::on_swap(std::string_view position, Revision revision, bool has_won, Time now) {
  Key* key = find(position);
  if (key == nullptr) return;
  if (has_won) key->swapped = revision;
  if (!has_won && key->swapped == revision) key->race_until = now + kRemembered;
}

bool Speculation::has_race(std::string_view position, Time now) const {
  const auto found = keys_.find(position);
  return found != keys_.end() && now < found->second.race_until;
}

void Speculation::on_read(std::string_view position, Time now) {
  if (Key* key = find(position)) key->read_at = now;
}

bool Speculation::was_read(std::string_view position, Time since) const {
  const auto found = keys_.find(position);
  return found != keys_.end() && found->second.read_at >= since;
}

void Speculation::on_used(std::string_view position, Duration took) {
  // Every expired lock of a writer costs a conflict, so the rare slow ones count for long.
  constexpr int64_t kDecayDivisor = 256;
  if (Key* key = find(position))
    key->usual = std::max(std::min(took, kShortLock), key->usual - key->usual / kDecayDivisor);
}

void Speculation::on_unused(std::string_view position, Time since, Time now, bool delays,
                            uint64_t client) {
  Key* key = find(position);
  if (key == nullptr) return;
  key->unused_since = since;
  key->unused_by = client;
  if (delays)
    key->paid_at = std::min(std::max(key->paid_at, now) + (now - since) * kWasteDivisor,
                            now + kCredit + kPauseMax);
}

void Speculation::on_late_write(std::string_view position, Time arrival, uint64_t client) {
  Key* key = find(position);
  if (key == nullptr || (key->unused_by != 0 && key->unused_by != client)) return;
  const std::optional<Time> since = std::exchange(key->unused_since, {});
  if (since && arrival - *since <= kShortLock) key->usual = std::max(key->usual, arrival - *since);
}

void Speculation::pause(std::string_view position, Time until) {
  if (Key* key = find(position)) key->paid_at = std::max(key->paid_at, until + kCredit);
}

}  // namespace kahuna::node
