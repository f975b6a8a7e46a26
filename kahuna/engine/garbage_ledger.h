// Decides when the values of deleted keys are worth a compaction of the whole store.
//
// Garbage is *ripe* once its deletion is flushed and lies at or below the horizon. The compaction starts when ripe
// garbage makes up a quarter of the store, so it rewrites about four bytes for each byte that it frees.
// On a full disk a 256th is enough.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "kahuna/engine/engine.h"

namespace kahuna::engine {

class GarbageLedger {
 public:
  explicit GarbageLedger(uint64_t bytes_min) : bytes_min_(bytes_min) {}

  void set_short_of_room(bool is_short) { is_short_of_room_ = is_short; }
  void written(const Garbage& more) { unflushed_.add(more); }
  void flush_begins() { flushing_.add(std::exchange(unflushed_, {})); }
  void flush_ended() { newer_.add(std::exchange(flushing_, {})); }
  void ripen(Timestamp horizon) {
    for (int generation = 0; generation < 2 && older_.version <= horizon; ++generation)
      ripe_bytes_ += std::exchange(older_, std::exchange(newer_, {})).bytes;
  }
  // For values that a ShorterRetention frees.
  void add_ripe(uint64_t bytes) { ripe_bytes_ += bytes; }
  void reclaimed(uint64_t bytes) { ripe_bytes_ -= std::min(ripe_bytes_, bytes); }

  uint64_t ripe_bytes() const { return ripe_bytes_; }
  Garbage total() const {
    Garbage all{.bytes = ripe_bytes_};
    for (const Garbage& each : {unflushed_, flushing_, newer_, older_}) all.add(each);
    return all;
  }
  bool is_worth_a_compaction(uint64_t bytes, uint64_t stored_bytes) const {
    return bytes >= std::max(bytes_min_, stored_bytes / (is_short_of_room_ ? 256 : 4));
  }

 private:
  const uint64_t bytes_min_;
  // `older_` takes no more, so it ripens although deletions go on.
  Garbage unflushed_, flushing_, newer_, older_;
  uint64_t ripe_bytes_ = 0;
  bool is_short_of_room_ = false;
};

}  // namespace kahuna::engine
