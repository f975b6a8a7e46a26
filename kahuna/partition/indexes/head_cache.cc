#include "kahuna/partition/indexes/head_cache.h"

#include "runtime/check.h"

namespace kahuna::partition {

HeadCache::~HeadCache() {
  slots_.pins_ -= unsaved_.size() + saving_.size();
  for (const uint32_t slot : index_.slots()) {
    Slot& its = slots_[slot];
    its.unsaved = its.saving = false;
    its.replaced = its.replaced_saving = kNone;
    slots_.drop(slot);
  }
}

const Head* HeadCache::peek(std::string_view position) const {
  const uint32_t slot = lookup(hash(position), position);
  return slot == kNone ? nullptr : &slots_[slot].head;
}

const Head* HeadCache::find(std::string_view position) {
  uint32_t slot = lookup(hash(position), position);
  if (slot == kNone) return nullptr;
  if (!std::exchange(slots_[slot].is_prefetched, false)) ++slots_.hits_;
  slots_.use(slot);
  return &slots_[slot].head;
}

const Head* HeadCache::add(std::string_view position, Head head, bool is_prefetch) {
  uint32_t at = hash(position);
  CHECK_EQ(lookup(at, position), kNone);
  ++slots_.misses_;
  uint32_t slot = slots_.insert(index_, at, position);
  slots_[slot].is_prefetched = is_prefetch;
  slots_.set_head(slot, std::move(head));
  slots_.evict();
  return &slots_[slot].head;
}

void HeadCache::write(std::string_view position, Head head) {
  uint32_t at = hash(position);
  uint32_t slot = lookup(at, position);
  if (slot == kNone) {
    slot = slots_.insert(index_, at, position);
  } else {
    slots_.use(slot);
    replace(slots_[slot]);
  }
  slots_.set_head(slot, std::move(head));
  if (!slots_[slot].unsaved) {
    slots_[slot].unsaved = true;
    unsaved_.push_back(slot);
    ++slots_.pins_;
  }
  slots_.evict();
}

// Another head is about to take its place. The engine has it when it is not pinned.
void HeadCache::replace(Slot& slot) {
  if (slot.unsaved) {
    replaced_.push_back({slot.head, slot.replaced});
    slot.replaced = static_cast<uint32_t>(replaced_.size() - 1);
  } else if (slot.saving) {
    saving_replaced_.push_back({slot.head, slot.replaced_saving});
    slot.replaced_saving = static_cast<uint32_t>(saving_replaced_.size() - 1);
  }
}

const Head* HeadCache::pinned(const Slot& slot, Timestamp at) const {
  const Head* found = nullptr;
  for_each_version(slot, [&](const Head& head) {
    if (head.version <= at) found = &head;
    return !found;
  });
  return found;
}

const Head* HeadCache::find_pinned(std::string_view position, Timestamp at) const {
  const uint32_t slot = lookup(hash(position), position);
  return slot == kNone ? nullptr : pinned(slots_[slot], at);
}

void HeadCache::saved() {
  for (uint32_t slot : saving_) {
    slots_[slot].saving = false;
    slots_[slot].replaced_saving = kNone;
  }
  slots_.pins_ -= saving_.size();
  saving_.clear();
  saving_replaced_.clear();
  slots_.evict();
}

uint32_t HeadCache::lookup(uint32_t hash, std::string_view position) const {
  return index_.find(hash, [&](uint32_t slot) { return slots_[slot].position == position; });
}

void HeadCache::drop_from(std::string_view position) {
  for (const uint32_t slot : index_.slots())
    if (slots_[slot].position >= position) slots_.drop(slot);
}

}  // namespace kahuna::partition
