// The memory of the head caches (head_cache.h) of one event loop. They share one limit and one order of eviction, so a
// busy partition takes the room of idle ones.
//
// A slot holds its head packed, in one allocation:
//   position · version u64 · creating version u64 · alive u8 · type u8 · four varints · value
// The head is unpacked while it is pinned, while it was the last to be used, or if it shares a large value with its
// log entry.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/partition/format/record.h"
#include "kahuna/partition/indexes/flat_index.h"
#include "runtime/bytes.h"
#include "runtime/ids.h"

namespace kahuna::partition {

struct Head {
  bool alive = false;    // false: never written (revision -1), deleted or expired
  uint32_t ordinal = 0;  // among the kept writes of one entry; of unsaved heads only
  Revision revision;
  Timestamp version;
  Fields fields;  // alive only, as is `created`
  Origin created;
  Index index;             // of the entry that wrote it; of unsaved heads only
  Payload holder;          // keeps `value` valid
  std::string_view value;  // alive only
};

class HeadPool {
 public:
  struct Limits {
    size_t entries = size_t{64} << 10;
    size_t bytes = size_t{16} << 20;
  };
  explicit HeadPool(Limits limits) : limits_(limits) {}

  // Later insertions evict the excess.
  void set_bytes_max(size_t bytes) { limits_.bytes = bytes; }
  size_t bytes() const { return bytes_; }
  uint64_t hits() const { return hits_; }
  uint64_t misses() const { return misses_; }

 private:
  friend class HeadCache;
  static constexpr uint32_t kNone = FlatIndex::kNone, kChunkSlots = 64;
  struct Slot {
    Payload packed;              // under a written head, only its position counts
    FlatIndex* index = nullptr;  // of its cache
    uint32_t hash = 0;
    uint32_t unpacked = kNone;              // its place in unpacked_
    uint32_t newer = kNone, older = kNone;  // order of eviction
    uint32_t position_bytes : 24 = 0;
    bool is_written : 1 = false;                   // only the unpacked head counts
    bool unsaved : 1 = false, saving : 1 = false;  // either: pinned
    bool is_used : 1 = false;                      // since it took its place in the order
    bool is_prefetched : 1 = false;  // its first use belongs to that miss, and is no hit

    std::string_view position() const {
      return {reinterpret_cast<const char*>(packed.data()), position_bytes};
    }
  };
  struct Unpacked {
    Head head;
    uint32_t replaced = kNone;         // the newest in HeadCache::replaced_ that it replaced
    uint32_t replaced_saving = kNone;  // ... in HeadCache::saving_replaced_
  };
  // Growth moves no element.
  template <class Element>
  class Chunks {
   public:
    Element& operator[](uint32_t place) {
      return (*chunks_[place / kChunkSlots])[place % kChunkSlots];
    }
    uint32_t take() {
      if (free_.empty()) grow();
      const uint32_t place = free_.back();
      free_.pop_back();
      return place;
    }
    void release(uint32_t place) { free_.push_back(place); }

   private:
    [[gnu::noinline]] void grow() {
      chunks_.push_back(std::make_unique<std::array<Element, kChunkSlots>>());
      for (uint32_t i = 1; i <= kChunkSlots; ++i)
        free_.push_back((static_cast<uint32_t>(chunks_.size()) * kChunkSlots) - i);
    }
    std::vector<std::unique_ptr<std::array<Element, kChunkSlots>>> chunks_;
    std::vector<uint32_t> free_;
  };

  Slot& operator[](uint32_t slot) { return slots_[slot]; }
  Unpacked& unpacked(const Slot& slot) { return unpacked_[slot.unpacked]; }
  uint32_t insert(FlatIndex& index, uint32_t hash, std::string_view position, const Head& head);
  // Valid until the next call for another slot, unless the head is pinned.
  const Head& open(uint32_t slot);
  void set_head(uint32_t slot, Head&& head);
  // The engine has the slot's written head.
  void on_saved(Slot& slot);
  static void pack(Slot& slot, std::string_view position, const Head& head);
  void release_unpacked(Slot& slot);
  void use(uint32_t slot) { slots_[slot].is_used = true; }
  void evict() {
    if (used_ > limits_.entries || bytes_ > limits_.bytes) evict_excess();
  }
  void evict_excess();
  void drop(uint32_t slot);
  void unlink(uint32_t slot);
  void link_newest(uint32_t slot);
  void link_behind_newest(uint32_t slot);
  size_t cost(const Slot& slot);

  Limits limits_;
  Chunks<Slot> slots_;
  Chunks<Unpacked> unpacked_;
  uint32_t newest_ = kNone, oldest_ = kNone;
  uint32_t opened_ = kNone;  // the last argument of open()
  uint64_t hits_ = 0, misses_ = 0;
  size_t used_ = 0, bytes_ = 0;
  size_t pins_ = 0;  // a slot that is unsaved and being saved has two
};

}  // namespace kahuna::partition
