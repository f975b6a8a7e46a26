// The newest record of recently used positions, so that conditions and reads of hot keys never ask
// the engine. It also is the overlay of what is applied and not yet in the engine: a written head
// is unsaved until collect() hands it out, and pinned until the saved() that follows. So are the heads
// that it replaced meanwhile, which snapshots and the history of the key may need.
//
//   H1 a pinned head is never evicted;
//   H2 otherwise the oldest head goes first, once the pool passes its limits. A recently used head
//      gets a second chance (the clock algorithm);
//   H3 what is cached changes no answer, only who gives it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kahuna/partition/format/position.h"
#include "kahuna/partition/indexes/head_pool.h"
#include "kahuna/partition/indexes/history_thinning.h"
#include "runtime/check.h"
#include "runtime/hash.h"

namespace kahuna::partition {

class HeadCache {
 public:
  // `seed`: see FlatIndex; clients choose positions.
  explicit HeadCache(std::shared_ptr<HeadPool> pool, uint64_t seed = 0)
      : pool_(std::move(pool)), slots_(*pool_), seed_(seed) {}
  explicit HeadCache(HeadPool::Limits limits, uint64_t seed = 0)
      : HeadCache(std::make_shared<HeadPool>(limits), seed) {}
  ~HeadCache();
  HeadCache(const HeadCache&) = delete;

  // Null when not cached. Valid until the next call of any cache of the pool. Counts as a use.
  const Head* find(std::string_view position);
  // As find(), but counts as nothing.
  const Head* peek(std::string_view position);
  bool contains(std::string_view position) const;
  // Caches a copy of what the engine said. The position is not cached yet.
  const Head* add(std::string_view position, const Head& head, bool is_prefetch = false);
  // Replaces or adds; unsaved from now on.
  void write(std::string_view position, Head&& head);
  // Calls visit(position, head) for every unsaved head, in order of first write, and for those that it
  // replaced and that `revisions` or another version of it keep: they are being saved from now on. Not
  // again before saved().
  template <class Visit>
  void collect(uint32_t revisions, Visit visit, Snapshots snapshots = Snapshots::kAll) {
    CHECK(saving_.empty());
    CHECK(saving_replaced_.empty());
    saving_.swap(unsaved_);
    saving_replaced_.swap(replaced_);
    for (uint32_t slot : saving_) {
      Slot& its = slots_[slot];
      its.unsaved = false;
      its.saving = true;
      HeadPool::Unpacked& s = slots_.unpacked(its);
      s.replaced_saving = std::exchange(s.replaced, kNone);
      const std::string_view position = its.position();
      visit(position, s.head);
      if (s.replaced_saving != kNone)
        collect_replaced(position, s, revisions, snapshots, std::ref(visit));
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
      if (const Head* head = pinned(slots_[slot], at)) visit(slots_[slot].position(), *head);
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
  size_t entries() const { return index_.size(); }

 private:
  static constexpr uint32_t kNone = FlatIndex::kNone;
  using Slot = HeadPool::Slot;

  struct Replaced {
    Head head;
    uint32_t older;
  };

  template <class Visit>
  bool for_each_version(const Slot& slot, Visit visit) const {
    if (!slot.unsaved && !slot.saving) return true;
    const HeadPool::Unpacked& newest = slots_.unpacked(slot);
    if (!visit(newest.head)) return false;
    for (uint32_t at = newest.replaced; at != kNone; at = replaced_[at].older)
      if (!visit(replaced_[at].head)) return false;
    for (uint32_t at = newest.replaced_saving; at != kNone; at = saving_replaced_[at].older)
      if (!visit(saving_replaced_[at].head)) return false;
    return true;
  }
  const Head* pinned(const Slot& slot, Timestamp at) const;
  uint32_t hash(std::string_view position) const {
    return uint32_t(hash64(as_bytes(position), seed_));
  }
  uint32_t lookup(uint32_t hash, std::string_view position) const;
  void replace(Slot& slot);
  void collect_replaced(std::string_view position, const HeadPool::Unpacked& newest,
                        uint32_t revisions, Snapshots snapshots,
                        const std::function<void(std::string_view, const Head&)>& visit) const;
  bool begins_long_run(uint32_t replaced, Timestamp newer) const;

  const std::shared_ptr<HeadPool> pool_;
  HeadPool& slots_;
  uint64_t seed_;
  FlatIndex index_;
  std::vector<uint32_t> unsaved_, saving_;
  std::vector<Replaced> replaced_, saving_replaced_;  // by heads that are unsaved, or being saved
};

}  // namespace kahuna::partition
