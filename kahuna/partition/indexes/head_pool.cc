#include "kahuna/partition/indexes/head_pool.h"

#include <utility>

#include "runtime/check.h"
#include "runtime/probe.h"
#include "runtime/varint.h"

namespace kahuna::partition {
namespace {
// Pinned heads that one eviction steps over.
constexpr size_t kShieldsMax = 16;
// Used heads that one eviction spares.
constexpr size_t kSparedMax = 64;
// A limit that has fallen is reached in steps. One step makes room for the largest value.
constexpr size_t kDroppedMax = 8192;
// From this size on a value stays in its log entry, if it is most of the entry.
constexpr size_t kSharedBytesMin = 1024;
constexpr size_t kPackedFixedBytes = 8 + 8 + 1 + 1;

void unpack(const Payload& packed, size_t position_bytes, Head& head) {
  const std::string_view bytes = packed.text();
  const char* at = bytes.data() + position_bytes;
  std::memcpy(&head.version, at, 8);
  std::memcpy(&head.created.version, at + 8, 8);
  head.alive = at[16] != 0;
  head.fields.type = static_cast<uint8_t>(at[17]);
  at += kPackedFixedBytes;
  head.revision = Revision(static_cast<int64_t>(read_own_varint(at) - 1));
  head.created.revision = Revision(static_cast<int64_t>(read_own_varint(at) - 1));
  head.fields.deadline = LogTime(read_own_varint(at));
  head.fields.lease = read_own_varint(at);
  head.index = {};
  head.ordinal = 0;
  head.holder = packed;
  head.value = {at, bytes.data() + bytes.size()};
}
}  // namespace

[[gnu::flatten]] void HeadPool::pack(Slot& slot, std::string_view position, const Head& head) {
  std::array<char, kPackedFixedBytes + (4 * kVarintBytesMax)> fields;
  std::memcpy(fields.data(), &head.version, 8);
  std::memcpy(&fields[8], &head.created.version, 8);
  fields[16] = static_cast<char>(head.alive);
  fields[17] = static_cast<char>(head.fields.type);
  char* end =
      write_varint(&fields[kPackedFixedBytes], static_cast<uint64_t>(head.revision.value()) + 1);
  end = write_varint(end, static_cast<uint64_t>(head.created.revision.value()) + 1);
  end = write_varint(end, head.fields.deadline.value());
  end = write_varint(end, head.fields.lease);

  const size_t bytes = position.size() + (end - fields.data()) + head.value.size();
  // `position` may lie in the former bytes.
  const Payload former = bytes == slot.packed.size() ? Payload() : slot.packed;
  char* at = slot.packed.rewrite(bytes);
  if (at != position.data()) position.copy(at, position.size());
  head.value.copy(std::copy(fields.data(), end, at + position.size()), head.value.size());
}

[[gnu::noinline]] uint32_t HeadPool::insert(FlatIndex& index, uint32_t hash,
                                            std::string_view position, const Head& head) {
  const uint32_t slot = slots_.take();
  Slot& its = slots_[slot];
  its = {.index = &index, .hash = hash, .position_bytes = static_cast<uint32_t>(position.size())};
  CHECK(its.position_bytes == position.size());
  pack(its, position, head);
  index.insert(hash, slot);
  link_newest(slot);
  ++used_;
  bytes_ += cost(its);
  return slot;
}

const Head& HeadPool::open(uint32_t slot) {
  if (opened_ != slot && opened_ != kNone && !slots_[opened_].is_written)
    release_unpacked(slots_[opened_]);
  opened_ = slot;
  Slot& its = slots_[slot];
  if (its.unpacked == kNone) {
    its.unpacked = unpacked_.take();
    unpack(its.packed, its.position_bytes, unpacked(its).head);
  }
  return unpacked(its).head;
}

void HeadPool::release_unpacked(Slot& slot) {
  if (slot.unpacked == kNone) return;
  unpacked(slot).head.holder = {};
  unpacked_.release(std::exchange(slot.unpacked, kNone));
}

void HeadPool::set_head(uint32_t slot, Head&& head) {
  Slot& its = slots_[slot];
  bytes_ -= cost(its);
  if (its.unpacked == kNone) its.unpacked = unpacked_.take();
  unpacked(its).head = std::move(head);
  its.is_written = true;
  bytes_ += cost(its);
}

void HeadPool::on_saved(Slot& slot) {
  static const Head kNoHead;
  bytes_ -= cost(slot);
  const Head& head = unpacked(slot).head;
  slot.is_written = head.value.size() >= std::max(kSharedBytesMin, head.holder.size() / 4 * 3);
  pack(slot, slot.position(), slot.is_written ? kNoHead : head);
  if (!slot.is_written) release_unpacked(slot);
  bytes_ += cost(slot);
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
}

void HeadPool::link_behind_newest(uint32_t slot) {
  uint32_t older = (*this)[newest_].older;
  (*this)[slot].newer = newest_;
  (*this)[slot].older = older;
  (*this)[newest_].older = slot;
  (older == kNone ? oldest_ : (*this)[older].newer) = slot;
}

[[gnu::noinline]] void HeadPool::evict_excess() {
  // One entry may write many more heads than the cache holds. Then all are pinned, and a search
  // at each write would take longer than the writes.
  if (used_ > kShieldsMax && pins_ + 1 >= used_) return;
  // The newest stays: its caller is about to read it. A pinned or used oldest goes to its place's other
  // end, behind the newest, where it no longer shields the others.
  for (size_t shields = 0, spared = 0, dropped = 0;
       used_ > limits_.entries || bytes_ > limits_.bytes;) {
    uint32_t slot = oldest_;
    if (slot == newest_) return;
    Slot& its = slots_[slot];
    const bool is_pinned = its.unsaved || its.saving;
    if (is_pinned && ++shields > kShieldsMax) return;
    if (is_pinned || (its.is_used && ++spared <= kSparedMax)) {
      its.is_used = false;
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
  Slot& its = (*this)[slot];
  CHECK(!its.unsaved && !its.saving);
  bytes_ -= cost(its);
  --used_;
  its.index->erase(its.hash, slot);
  unlink(slot);
  if (its.unpacked != kNone) unpacked(its) = {};
  release_unpacked(its);
  its.packed = {};
  if (opened_ == slot) opened_ = kNone;
  slots_.release(slot);
}

size_t HeadPool::cost(const Slot& slot) {
  constexpr size_t kOverheadBytes = 32;  // its cell in an index, and its allocation
  return sizeof(Slot) + kOverheadBytes + slot.packed.size() +
         (slot.is_written ? sizeof(Unpacked) + unpacked(slot).head.holder.size() : 0);
}

}  // namespace kahuna::partition
