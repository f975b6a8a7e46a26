#include "kahuna/engine/rocks_rate_limiter.h"

#include <array>
#include <atomic>
#include <mutex>
#include <thread>

namespace kahuna::engine {
namespace {

class ScheduledRateLimiter final : public rocksdb::RateLimiter {
 public:
  using Priority = rocksdb::Env::IOPriority;
  using RateLimiter::Request;

  explicit ScheduledRateLimiter(int64_t bytes_per_second) : rate_(bytes_per_second) {}

  void Request(int64_t bytes, Priority priority, rocksdb::Statistics*) override {
    for (const Priority each : {priority, rocksdb::Env::IO_TOTAL}) {
      bytes_.at(each) += bytes;
      ++requests_.at(each);
    }
    const std::chrono::nanoseconds length(bytes * std::nano::den / rate_);
    std::unique_lock lock(mutex_);
    const auto begin =
        schedule_.reserve(WriteSchedule::Clock::now(), length, priority >= rocksdb::Env::IO_HIGH);
    lock.unlock();
    std::this_thread::sleep_until(begin);
  }

  void SetBytesPerSecond(int64_t bytes_per_second) override { rate_ = bytes_per_second; }
  int64_t GetBytesPerSecond() const override { return rate_; }
  int64_t GetSingleBurstBytes() const override {
    return rate_ * WriteSchedule::kBurst.count() / std::milli::den;
  }
  int64_t GetTotalBytesThrough(Priority priority) const override { return bytes_.at(priority); }
  int64_t GetTotalRequests(Priority priority) const override { return requests_.at(priority); }

 private:
  std::atomic<int64_t> rate_;
  std::array<std::atomic<int64_t>, rocksdb::Env::IO_TOTAL + 1> bytes_{}, requests_{};
  std::mutex mutex_;
  WriteSchedule schedule_;  // guarded by mutex_
};

}  // namespace

std::shared_ptr<rocksdb::RateLimiter> make_rate_limiter(int64_t bytes_per_second) {
  return std::make_shared<ScheduledRateLimiter>(bytes_per_second);
}

}  // namespace kahuna::engine
