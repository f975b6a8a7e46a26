// The memory of the head caches (head_cache.h) of one event loop. They share one limit and one order of use, so a
// busy partition takes the room of idle ones.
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
    std::string position;
    Head head;
    FlatIndex* index = nullptr;  // of its cache
    uint32_t hash = 0;
    bool unsaved = false, saving = false;   // either: pinned
    bool is_prefetched = false;             // its first use belongs to that miss, and is no hit
    uint32_t replaced = kNone;              // the newest in HeadCache::replaced_ that it replaced
    uint32_t replaced_saving = kNone;       // ... in HeadCache::saving_replaced_
    uint32_t newer = kNone, older = kNone;  // order of use
    uint64_t linked = 0;                    // links_ when it became the newest
  };

  Slot& operator[](uint32_t slot) { return (*chunks_[slot / kChunkSlots])[slot % kChunkSlots]; }
  uint32_t insert(FlatIndex& index, uint32_t hash, std::string_view position);
  void set_head(uint32_t slot, Head head);
  void use(uint32_t slot);
  void evict();
  void drop(uint32_t slot);
  void unlink(uint32_t slot);
  void link_newest(uint32_t slot);
  void link_behind_newest(uint32_t slot);
  static size_t cost(const Slot& slot);

  Limits limits_;
  std::vector<std::unique_ptr<std::array<Slot, kChunkSlots>>> chunks_;  // growth moves no slot
  std::vector<uint32_t> free_;
  uint32_t newest_ = kNone, oldest_ = kNone;
  uint64_t links_ = 0, hits_ = 0, misses_ = 0;
  size_t used_ = 0, bytes_ = 0;
  size_t pins_ = 0;  // a slot that is unsaved and being saved has two
};

}  // namespace kahuna::partition
