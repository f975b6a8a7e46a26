#include "kahuna/partition/indexes/read_times.h"

#include <algorithm>

namespace kahuna::partition {
namespace {

constexpr size_t kReadSlotsInBucket = 8;
constexpr uint64_t kReadTimeMask = (uint64_t{1} << 43) - 1;  // until the year 2248

bool is_read_of(uint64_t slot, uint64_t hash) {
  return (slot ^ hash) <= kReadTimeMask;
}

}  // namespace

std::span<ReadTimes::Slot> ReadTimes::bucket(uint64_t hash) {
  const size_t buckets = std::max<size_t>(bytes_max_ / sizeof(Slot) / kReadSlotsInBucket, 1);
  std::call_once(allocated_, [&] { slots_ = std::vector<Slot>(buckets * kReadSlotsInBucket); });
  return std::span(slots_).subspan(hash % buckets * kReadSlotsInBucket, kReadSlotsInBucket);
}

uint64_t ReadTimes::find(uint64_t hash) {
  for (const Slot& slot : bucket(hash))
    if (const uint64_t its = slot.load(std::memory_order_relaxed); is_read_of(its, hash))
      return its & kReadTimeMask;
  return 0;
}

uint64_t ReadTimes::note(KeyRead read) {
  const uint64_t noted = (read.hash & ~kReadTimeMask) | std::min(read.at_ms, kReadTimeMask);
  const std::span<Slot> slots = bucket(read.hash);
  Slot* oldest = slots.data();
  uint64_t oldest_ms = UINT64_MAX;
  for (Slot& slot : slots) {
    const uint64_t its = slot.load(std::memory_order_relaxed);
    const uint64_t at_ms = its & kReadTimeMask;
    if (is_read_of(its, read.hash)) {
      if (noted > its) slot.store(noted, std::memory_order_relaxed);
      return at_ms;
    }
    if (at_ms >= oldest_ms) continue;
    oldest = &slot;
    oldest_ms = at_ms;
  }
  oldest->store(noted, std::memory_order_relaxed);
  return 0;
}

}  // namespace kahuna::partition
