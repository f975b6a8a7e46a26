// The counters of INFO that the Redis frontend keeps itself. Each loop writes its own, and any loop
// reads them.
#pragma once

#include <atomic>
#include <cstdint>

namespace kahuna::gateway::redis {

// Keys that reading commands have found, and have not.
struct Lookups {
  uint64_t hits = 0, misses = 0;
};

// It has one writer, so an addition needs no locked instruction.
class LoopCounter {
 public:
  void add(uint64_t amount) { value_.store(get() + amount, std::memory_order_relaxed); }
  uint64_t get() const { return value_.load(std::memory_order_relaxed); }

 private:
  std::atomic<uint64_t> value_ = 0;
};

struct alignas(64) PortCounters {
  LoopCounter hits, misses, received_bytes, sent_bytes;

  void count(bool is_hit) { (is_hit ? hits : misses).add(1); }
};

}  // namespace kahuna::gateway::redis
