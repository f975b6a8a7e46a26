// The times at which keys of caches were last read. All loops of a node share the table, so it
// outlasts splits and merges. It has a fixed size, and forgets old reads first. A race may lose a
// read; that changes only the order of eviction.
#pragma once

#include <atomic>
#include <mutex>
#include <span>
#include <vector>

#include "kahuna/partition/format/eviction.h"

namespace kahuna::partition {

class ReadTimes {
 public:
  // It takes no memory before its first use.
  explicit ReadTimes(size_t bytes_max) : bytes_max_(bytes_max) {}

  // Both return the time of the last read before the call; 0: none is known.
  uint64_t note(KeyRead read);
  uint64_t find(uint64_t hash);
  size_t bytes_max() const { return bytes_max_; }

 private:
  using Slot = std::atomic<uint64_t>;  // the high bits of the hash, then the time
  std::span<Slot> bucket(uint64_t hash);

  const size_t bytes_max_;
  std::once_flag allocated_;
  std::vector<Slot> slots_;
};

}  // namespace kahuna::partition
