// The newest record of recently used positions, so that conditions and reads of hot keys never ask
// the engine. It also is the overlay of what is applied and not yet in the engine: a written head
// is unsaved until collect() hands it out, and pinned until the saved() that follows. So are the heads
// that it replaced meanwhile, which snapshots and the history of the key may need.
//
//   H1 a pinned head is never evicted;
//   H2 otherwise about the least recently used goes first, once entries or bytes pass their
//   maximum; about the half
//      that was used last stays;
//   H3 what is cached changes no answer, only who gives it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kahuna/partition/flat_index.h"
#include "kahuna/partition/record.h"
#include "runtime/bytes.h"
#include "runtime/check.h"
#include "runtime/hash.h"
#include "runtime/ids.h"

namespace kahuna::partition {

struct Head {
  bool alive = false;  // false: never written (revision -1), deleted or expired
  Revision revision;
  Timestamp version;
  Fields fields;           // alive only, as is `created`
  Origin created;
  Index index;             // of the entry that wrote it; of unsaved heads only
  Payload holder;          // keeps `value` valid
  std::string_view value;  // alive only
};

class HeadCache {
 public:
  struct Limits {
    size_t entries = 64 * 1024;
    size_t bytes = size_t{16} << 20;
  };
  // `seed`: see FlatIndex; clients choose positions.
  explicit HeadCache(Limits limits, uint64_t seed = 0) : limits_(limits), seed_(seed) {}

  // Null when not cached. Valid until the next put. Counts as a use.
  const Head* find(std::string_view position);
  // Caches what the engine said. The position is not cached yet.
  const Head* add(std::string_view position, Head head);
  // Replaces or adds; unsaved from now on.
  void write(std::string_view position, Head head);
  // Calls visit(position, head) for every unsaved head, in order of first write, and for those that it
  // replaced and that `revisions` or another version of it keep: they are being saved from now on. Not
  // again before saved().
  template <class Visit>
  void collect(uint32_t revisions, Visit visit) {
    CHECK(saving_.empty());
    CHECK(saving_replaced_.empty());
    saving_.swap(unsaved_);
    saving_replaced_.swap(replaced_);
    for (uint32_t slot : saving_) {
      Slot& s = slots_[slot];
      s.unsaved = false;
      s.saving = true;
      s.replaced_saving = std::exchange(s.replaced, kNone);
      const std::string_view position = s.position;
      visit(position, s.head);
      const Head* next = &s.head;
      uint32_t newer = 1;
      // What came before the key was forgotten goes with it.
      bool forgotten = s.head.revision.value() < 0;
      for (uint32_t at = s.replaced_saving; at != kNone && !forgotten;
           at = saving_replaced_[at].older, ++newer) {
        const Head& head = saving_replaced_[at].head;
        forgotten = head.revision.value() < 0;
        // Two writes of one entry would share a row, which belongs to the later one.
        const bool has_row = newer < revisions && head.index != next->index;
        if (forgotten || has_row || head.version != next->version) visit(position, head);
        next = &head;
      }
    }
  }
  // The engine holds what was collected.
  void saved();
  // Forgets the heads from that position on. None of them is pinned.
  void drop_from(std::string_view position);

  // Calls visit(position, head) for every position with pinned heads, once: the newest at or below
  // `at`, of those that are pinned; none when all are newer.
  template <class Visit>
  void for_each_pinned(Timestamp at, Visit visit) const {
    const auto show = [&](uint32_t slot) {
      if (const Head* head = pinned(slots_[slot], at)) visit(slots_[slot].position, *head);
    };
    for (uint32_t slot : saving_) show(slot);
    for (uint32_t slot : unsaved_)
      if (!slots_[slot].saving) show(slot);
  }
  // Of one position; null: the engine has what there is at or below `at`.
  const Head* find_pinned(std::string_view position, Timestamp at) const;
  // Calls visit(head) for the pinned heads of a position, from the newest, until it returns false.
  template <class Visit>
  void for_each_version(std::string_view position, Visit visit) const {
    const uint32_t slot = lookup(hash(position), position);
    if (slot != kNone) (void)for_each_version(slots_[slot], visit);
  }
  size_t entries() const { return used_; }
  size_t bytes() const { return bytes_; }

 private:
  static constexpr uint32_t kNone = FlatIndex::kNone;
  struct Slot {
    std::string position;
    uint64_t hash = 0;
    Head head;
    bool unsaved = false, saving = false;   // either: pinned
    uint32_t replaced = kNone;         // the newest in replaced_ that this head replaced
    uint32_t replaced_saving = kNone;  // ... in saving_replaced_
    uint32_t newer = kNone, older = kNone;  // use order
    uint64_t linked = 0;                    // links_ when it became the newest
  };

  struct Replaced {
    Head head;
    uint32_t older;
  };

  template <class Visit>
  bool for_each_version(const Slot& slot, Visit visit) const {
    if (!slot.unsaved && !slot.saving) return true;
    if (!visit(slot.head)) return false;
    for (uint32_t at = slot.replaced; at != kNone; at = replaced_[at].older)
      if (!visit(replaced_[at].head)) return false;
    for (uint32_t at = slot.replaced_saving; at != kNone; at = saving_replaced_[at].older)
      if (!visit(saving_replaced_[at].head)) return false;
    return true;
  }
  const Head* pinned(const Slot& slot, Timestamp at) const;
  uint64_t hash(std::string_view position) const { return hash64(as_bytes(position), seed_); }
  uint32_t lookup(uint64_t hash, std::string_view position) const;
  uint32_t insert(uint64_t hash, std::string_view position);
  void set_head(uint32_t slot, Head head);
  void replace(Slot& slot);
  void use(uint32_t slot);
  void unlink(uint32_t slot);
  void link_newest(uint32_t slot);
  void link_behind_newest(uint32_t slot);
  void evict();
  void drop(uint32_t slot);
  size_t cost(const Slot& slot) const;

  Limits limits_;
  uint64_t seed_;
  FlatIndex index_;
  std::vector<Slot> slots_;
  std::vector<uint32_t> free_, unsaved_, saving_;
  std::vector<Replaced> replaced_, saving_replaced_;  // by heads that are unsaved, or being saved
  uint32_t newest_ = kNone, oldest_ = kNone;
  uint64_t links_ = 0;
  size_t used_ = 0, bytes_ = 0;
};

}  // namespace kahuna::partition
