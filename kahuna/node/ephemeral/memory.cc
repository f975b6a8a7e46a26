#include "kahuna/node/ephemeral/memory.h"

#include <algorithm>
#include <utility>

#include "kahuna/partition/format/lock.h"
#include "runtime/probe.h"

namespace kahuna::node {

// --- the memory of a loop ---

void EphemeralMemory::account(partition::ForgottenNames& names) {
  auto table = std::ranges::find(tables_, &names, &Table::names);
  if (table == tables_.end()) table = tables_.insert(table, {&names, 0});
  bytes_ += names.bytes() - std::exchange(table->bytes, names.bytes());
  if (table->bytes == 0) tables_.erase(table);
}

size_t EphemeralMemory::unsaved_bytes_max() const {
  constexpr size_t kShare = 16, kBytesMax = size_t{1} << 20;
  return std::min(kBytesMax, bytes_max_ / (kShare * std::max<size_t>(stores_.size(), 1)));
}

// The largest first, so that few partitions lose theirs.
void EphemeralMemory::discard_tables() {
  while (is_full() && !tables_.empty()) {
    SOMETIMES(ephemeral_names_discarded);
    partition::ForgottenNames& largest = *std::ranges::max(tables_, {}, &Table::bytes).names;
    largest.discard();
    account(largest);
  }
}

// A use costs no reordering of the stores: a store's rank is corrected when it comes first.
KeyUses* EphemeralMemory::least_recent(uint64_t tick) {
  while (!stores_.empty() && stores_.begin()->first <= tick) {
    KeyUses& store = *stores_.begin()->second;
    const uint64_t oldest = store.keys_.empty() ? tick_ + 1 : store.keys_.back().tick;
    if (oldest == stores_.begin()->first) return &store;
    auto node = stores_.extract(stores_.begin());
    node.key() = oldest;
    store.place_ = stores_.insert(std::move(node));
  }
  return nullptr;
}

bool EphemeralMemory::make_room() {
  // So many keys take more memory than the largest write adds.
  constexpr uint64_t kEvictedMax = 16'384;
  const uint64_t began = tick_, dropped_before = dropped_;
  for (discard_tables(); is_full() && dropped_ - dropped_before < kEvictedMax; discard_tables()) {
    KeyUses* store = least_recent(began);
    if (!store) return false;
    const auto second = std::next(stores_.begin());
    dropped_ += store->evict_oldest(
        bytes_ - bytes_max_, second == stores_.end() ? began : std::min(began, second->first));
  }
  return true;
}

// --- the keys of a store ---

size_t KeyUses::Use::bytes() const {
  constexpr size_t kKeyBytes = 250, kOlderRowBytes = 128;  // beside positions and values
  size_t sum = kKeyBytes + (2 * position.size()) + rows[0];
  for (size_t older = 1; is_alive && older < kRevisions && rows[older] != 0; ++older)
    sum += kOlderRowBytes + position.size() + rows[older];
  return sum;
}

void KeyUses::count(const Use& use, bool adds) {
  const size_t change = adds ? use.bytes() : -use.bytes(), of_locks = use.is_held ? change : 0;
  bytes_ += change;
  lock_bytes_ += of_locks;
  if (!is_attached_) return;
  memory_.bytes_ += change;
  memory_.lock_bytes_ += of_locks;
}

void KeyUses::attach() {
  is_attached_ = true;
  place_ = memory_.stores_.emplace(0, this);
  memory_.bytes_ += bytes_;
  memory_.lock_bytes_ += lock_bytes_;
}

void KeyUses::detach() {
  if (!std::exchange(is_attached_, false)) return;
  memory_.stores_.erase(place_);
  memory_.bytes_ -= bytes_;
  memory_.lock_bytes_ -= lock_bytes_;
}

void KeyUses::on_loaded(std::string_view position, const partition::RecordRow& row) {
  const auto row_bytes = static_cast<uint32_t>(row.value.size() + 1);
  if (const auto known = places_.find(position); known != places_.end()) {
    Use& use = *known->second;
    count(use, /*adds=*/false);
    if (use.rows.back() == 0) *std::ranges::find(use.rows, 0U) = row_bytes;
    return count(use, /*adds=*/true);
  }
  const bool is_held = !row.tombstone && partition::is_lock(position);
  List& list = is_held ? locks_ : keys_;
  list.push_back({.position = std::string(position),
                  .tick = list.empty() ? memory_.tick_ : list.back().tick,
                  .revision = row.revision,
                  .rows = {row_bytes},
                  .is_alive = !row.tombstone,
                  .is_held = is_held});
  places_.emplace(list.back().position, std::prev(list.end()));
  highest_revision_ = std::max(highest_revision_, row.revision);
  count(list.back(), /*adds=*/true);
}

void KeyUses::move_to_front(List::iterator use, bool is_held) {
  if (!use->is_held && use == cursor_) ++cursor_;
  List& from = list_of(*use);
  use->is_held = is_held;
  use->tick = ++memory_.tick_;
  list_of(*use).splice(list_of(*use).begin(), from, use);
}

void KeyUses::on_change(const partition::StateMachine::Changed& change) {
  const size_t before = bytes_;
  auto known = places_.find(change.position);
  if (known != places_.end()) {
    count(*known->second, /*adds=*/false);
  } else {
    keys_.push_front({.position = change.position});
    known = places_.emplace(keys_.front().position, keys_.begin()).first;
  }
  const auto use = known->second;
  move_to_front(use, change.alive && partition::is_lock(change.position));
  if (change.bytes == 0) {  // forgotten
    places_.erase(known);
    keys_.erase(use);
  } else {
    // The engine drops the older rows of a key when it saves the tombstone as the newest one.
    if (!use->is_alive && use->saves != saves_) use->rows = {use->rows[0]};
    std::shift_right(use->rows.begin(), use->rows.end(), 1);
    use->rows[0] = static_cast<uint32_t>(change.bytes);
    use->revision = change.revision;
    use->saves = saves_;
    use->is_alive = change.alive;
    highest_revision_ = std::max(highest_revision_, change.revision);
    count(*use, /*adds=*/true);
  }
  released_bytes_ += before - std::min(before, bytes_);
}

void KeyUses::on_saved() {
  ++saves_;
  released_bytes_ = 0;
}

const KeyUses::Use* KeyUses::touch(std::string_view position) {
  const auto known = places_.find(position);
  if (known == places_.end()) return nullptr;
  move_to_front(known->second, known->second->is_held);
  return &*known->second;
}

size_t KeyUses::evict_oldest(size_t bytes, uint64_t tick) {
  constexpr size_t kEvictedAtOnce = 64;
  std::vector<std::string> positions;
  size_t freed = 0;
  for (auto use = keys_.rbegin(); use != keys_.rend() && use->tick <= tick; ++use) {
    positions.push_back(use->position);
    freed += use->bytes();
    if (freed >= bytes || positions.size() == kEvictedAtOnce) break;
  }
  const size_t before = places_.size();
  evict_(positions);
  const size_t evicted = before - places_.size();
  if (evicted > 0) SOMETIMES(ephemeral_key_dropped);
  // A key with an intent has stayed, and is in use.
  if (evicted < positions.size())
    for (const std::string& position : positions) touch(position);
  return evicted;
}

bool KeyUses::free_some(size_t count) {
  cursor_ = keys_.end();
  for (; count > 0 && !empty(); --count) {
    List& list = keys_.empty() ? locks_ : keys_;
    places_.erase(list.back().position);
    list.pop_back();
  }
  return empty();
}

}  // namespace kahuna::node
