// Limits the rate at which RocksDB's threads write tables on a real host.
//
// Each write reserves its time and sleeps until then, so no thread has to wake another. RocksDB 7.8's own limiter
// loses such a wake-up when a flush and a compaction meet, and the flush then waits for ever.
#pragma once

#include <rocksdb/rate_limiter.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>

namespace kahuna::engine {

// The reserved time of the disk. An urgent write (a flush) waits only for urgent ones, and delays all later writes.
class WriteSchedule {
 public:
  using Clock = std::chrono::steady_clock;
  // The longest single write, and the unused time that a writer may catch up on.
  static constexpr std::chrono::milliseconds kBurst{10};

  // Returns the time at which the write may begin.
  Clock::time_point reserve(Clock::time_point now, Clock::duration length, bool is_urgent) {
    all_end_ = std::max(all_end_, now - kBurst) + length;
    if (!is_urgent) return all_end_;
    return urgent_end_ = std::max(urgent_end_, now - kBurst) + length;
  }

 private:
  Clock::time_point all_end_, urgent_end_;
};

std::shared_ptr<rocksdb::RateLimiter> make_rate_limiter(int64_t bytes_per_second);

}  // namespace kahuna::engine
