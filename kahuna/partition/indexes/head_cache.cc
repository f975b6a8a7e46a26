#include "kahuna/partition/indexes/head_cache.h"

#include "runtime/check.h"

namespace kahuna::partition {

HeadCache::~HeadCache() {
  slots_.pins_ -= unsaved_.size() + saving_.size();
  for (const uint32_t slot : index_.slots()) {
    Slot& its = slots_[slot];
    its.unsaved = its.saving = false;
    slots_.drop(slot);
  }
}

[[gnu::flatten]] bool HeadCache::contains(std::string_view position) const {
  return lookup(hash(position), position) != kNone;
}

const Head* HeadCache::peek(std::string_view position) {
  const uint32_t slot = lookup(hash(position), position);
  return slot == kNone ? nullptr : &slots_.open(slot);
}

[[gnu::flatten]] const Head* HeadCache::find(std::string_view position) {
  uint32_t slot = lookup(hash(position), position);
  if (slot == kNone) return nullptr;
  if (!slots_[slot].is_prefetched) ++slots_.hits_;
  slots_[slot].is_prefetched = false;
  slots_.use(slot);
  return &slots_.open(slot);
}

const Head* HeadCache::add(std::string_view position, const Head& head, bool is_prefetch) {
  uint32_t at = hash(position);
  CHECK_EQ(lookup(at, position), kNone);
  ++slots_.misses_;
  uint32_t slot = slots_.insert(index_, at, position, head);
  slots_[slot].is_prefetched = is_prefetch;
  slots_.evict();
  return &slots_.open(slot);
}

[[gnu::flatten]] void HeadCache::write(std::string_view position, Head&& head) {
  // Most writes follow a find() of their position.
  uint32_t slot = slots_.opened_;
  if (slot == kNone || slots_[slot].index != &index_ || slots_[slot].position() != position)
    slot = lookup(hash(position), position);
  if (slot == kNone) {
    slot = slots_.insert(index_, hash(position), position, {});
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
  if (!slot.unsaved && !slot.saving) return;
  HeadPool::Unpacked& newest = slots_.unpacked(slot);
  std::vector<Replaced>& list = slot.unsaved ? replaced_ : saving_replaced_;
  uint32_t& first = slot.unsaved ? newest.replaced : newest.replaced_saving;
  list.push_back({newest.head, first});
  first = static_cast<uint32_t>(list.size() - 1);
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

[[gnu::flatten]] void HeadCache::saved() {
  for (uint32_t slot : saving_) {
    Slot& its = slots_[slot];
    its.saving = false;
    slots_.unpacked(its).replaced_saving = kNone;
    if (!its.unsaved) slots_.on_saved(its);
  }
  slots_.pins_ -= saving_.size();
  saving_.clear();
  saving_replaced_.clear();
  slots_.evict();
}

uint32_t HeadCache::lookup(uint32_t hash, std::string_view position) const {
  return index_.find(hash, [&](uint32_t slot) { return slots_[slot].position() == position; });
}

void HeadCache::drop_from(std::string_view position) {
  for (const uint32_t slot : index_.slots())
    if (slots_[slot].position() >= position) slots_.drop(slot);
}

}  // namespace kahuna::partition
