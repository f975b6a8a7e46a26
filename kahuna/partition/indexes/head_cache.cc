#include "kahuna/partition/indexes/head_cache.h"

#include "runtime/check.h"
#include "runtime/probe.h"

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

bool HeadCache::begins_long_run(uint32_t replaced, Timestamp newer) const {
  for (size_t length = 0; length < HistoryThinning::kRunMin; ++length) {
    if (replaced == kNone || !HistoryThinning::is_in_run(saving_replaced_[replaced].head, newer))
      return false;
    replaced = saving_replaced_[replaced].older;
  }
  return true;
}

void HeadCache::collect_replaced(
    std::string_view position, const HeadPool::Unpacked& newest, uint32_t revisions,
    Snapshots snapshots, const std::function<void(std::string_view, const Head&)>& visit) const {
  // The earlier writes of a forgotten key go with it.
  if (newest.head.revision.value() < 0) return;
  HistoryThinning thinning;
  const Head* next = &newest.head;
  Timestamp saved = next->version;  // the oldest so far; any other version of `next` is left out
  // No client reads the revisions of a page, so only snapshots need its older rows.
  uint32_t newer = owner_bytes_of_page(position) > 0 ? revisions : 1;
  for (uint32_t at = newest.replaced_saving; at != kNone; at = saving_replaced_[at].older, ++newer) {
    const Head& head = saving_replaced_[at].head;
    // Two writes of one entry and ordinal would share a row, which belongs to the later one.
    const bool has_row =
        newer < revisions && (head.index != next->index || head.ordinal != next->ordinal);
    const bool is_in_gap = next->version != saved;
    const bool is_left_out =
        snapshots == Snapshots::kThinned &&
        (is_in_gap ? HistoryThinning::is_in_run(head, saved)
                   : thinning.spend(head) && begins_long_run(at, saved));
    if (is_in_gap && !is_left_out) visit(position, HistoryThinning::gap_at(*next));
    if (head.revision.value() < 0) return visit(position, head);
    next = &head;
    if (!is_left_out) {
      const bool is_shown = std::exchange(saved, head.version) != head.version;
      if (has_row || (is_shown && snapshots != Snapshots::kNone)) visit(position, head);
      continue;
    }
    if (!is_in_gap) SOMETIMES(history_of_a_hot_key_is_thinned);
    if (!has_row) continue;
    // Under a newer write's version, the engine keeps the row only as one of the last revisions.
    Head revision = head;
    revision.version = saved;
    visit(position, revision);
  }
  if (next->version != saved) visit(position, HistoryThinning::gap_at(*next));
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
