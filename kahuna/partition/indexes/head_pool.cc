#include "kahuna/partition/indexes/head_pool.h"

#include <utility>

#include "runtime/check.h"
#include "runtime/probe.h"

namespace kahuna::partition {
namespace {
// Pinned heads that one eviction steps over.
constexpr size_t kShieldsMax = 16;
// A limit that has fallen is reached in steps. One step makes room for the largest value.
constexpr size_t kDroppedMax = 8192;
}  // namespace

uint32_t HeadPool::insert(FlatIndex& index, uint32_t hash, std::string_view position) {
  if (free_.empty()) {
    chunks_.push_back(std::make_unique<std::array<Slot, kChunkSlots>>());
    for (uint32_t i = 1; i <= kChunkSlots; ++i)
      free_.push_back((static_cast<uint32_t>(chunks_.size()) * kChunkSlots) - i);
  }
  const uint32_t slot = free_.back();
  free_.pop_back();
  Slot& its = (*this)[slot];
  its.position.assign(position);
  its.hash = hash;
  its.index = &index;
  index.insert(hash, slot);
  link_newest(slot);
  ++used_;
  bytes_ += cost(its);
  return slot;
}

void HeadPool::set_head(uint32_t slot, Head head) {
  Slot& its = (*this)[slot];
  bytes_ -= cost(its);
  its.head = std::move(head);
  bytes_ += cost(its);
}

// One of the newer half stays where it is: moving it would touch its neighbours, for nothing yet.
void HeadPool::use(uint32_t slot) {
  if (slot == newest_ || links_ - (*this)[slot].linked < used_ / 2) return;
  unlink(slot);
  link_newest(slot);
}

void HeadPool::unlink(uint32_t slot) {
  Slot& s = (*this)[slot];
  (s.newer == kNone ? newest_ : (*this)[s.newer].older) = s.older;
  (s.older == kNone ? oldest_ : (*this)[s.older].newer) = s.newer;
  s.newer = s.older = kNone;
}

void HeadPool::link_newest(uint32_t slot) {
  (*this)[slot].older = newest_;
  (newest_ == kNone ? oldest_ : (*this)[newest_].newer) = slot;
  newest_ = slot;
  (*this)[slot].linked = ++links_;
}

void HeadPool::link_behind_newest(uint32_t slot) {
  uint32_t older = (*this)[newest_].older;
  (*this)[slot].newer = newest_;
  (*this)[slot].older = older;
  (*this)[newest_].older = slot;
  (older == kNone ? oldest_ : (*this)[older].newer) = slot;
}

void HeadPool::evict() {
  // One entry may write many more heads than the cache holds. Then all are pinned, and a search
  // at each write would take longer than the writes.
  if (used_ > kShieldsMax && pins_ + 1 >= used_) return;
  // The newest stays: its caller is about to read it. A pinned oldest goes to its place's other
  // end, behind the newest, where it no longer shields the others.
  for (size_t shields = 0, dropped = 0; used_ > limits_.entries || bytes_ > limits_.bytes;) {
    uint32_t slot = oldest_;
    if (slot == newest_) return;
    if ((*this)[slot].unsaved || (*this)[slot].saving) {
      if (++shields > kShieldsMax) return;
      unlink(slot);
      link_behind_newest(slot);
      continue;
    }
    SOMETIMES(partition_head_evicted);
    drop(slot);
    if (++dropped == kDroppedMax && used_ <= limits_.entries) return;
  }
}

void HeadPool::drop(uint32_t slot) {
  constexpr size_t kKeptCapacity = 64;
  Slot& its = (*this)[slot];
  CHECK(!its.unsaved && !its.saving);
  bytes_ -= cost(its);
  --used_;
  its.index->erase(its.hash, slot);
  unlink(slot);
  its.head = Head();
  if (its.position.capacity() > kKeptCapacity) std::string().swap(its.position);
  free_.push_back(slot);
}

size_t HeadPool::cost(const Slot& slot) {
  constexpr size_t kOverheadBytes = 80;  // its cell in an index, and two allocations
  return sizeof(Slot) + kOverheadBytes + slot.position.size() + slot.head.holder.size();
}

}  // namespace kahuna::partition
