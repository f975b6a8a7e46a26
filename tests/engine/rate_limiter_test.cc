#include <gtest/gtest.h>

#include <chrono>
#include <future>
#include <random>
#include <thread>
#include <vector>

#include "kahuna/engine/rocks_rate_limiter.h"
#include "kahuna/engine/rocks_settings.h"

namespace kahuna::engine {
namespace {

constexpr auto kOneWrite = WriteSchedule::kBurst;
constexpr WriteSchedule::Clock::time_point kScheduleStart(std::chrono::hours(1));

TEST(WriteSchedule, SpreadsWritesEvenlyAfterAPause) {
  for (const bool is_urgent : {false, true}) {
    WriteSchedule schedule;
    for (int i = 0; i < 5; ++i)
      EXPECT_EQ(schedule.reserve(kScheduleStart, kOneWrite, is_urgent),
                kScheduleStart + (i * kOneWrite));
  }
}

TEST(WriteSchedule, GivesAFlushTheFullRateWithoutStoppingACompaction) {
  constexpr int kFlushWrites = 200;
  WriteSchedule schedule;
  auto flush = kScheduleStart;
  auto compaction = kScheduleStart;
  int compaction_writes = 0;
  for (int i = 0; i < kFlushWrites; ++i) {
    for (; compaction <= flush; ++compaction_writes)
      compaction = schedule.reserve(compaction, kOneWrite, /*is_urgent=*/false);
    flush = schedule.reserve(flush, kOneWrite, /*is_urgent=*/true);
  }
  EXPECT_EQ(flush, kScheduleStart + ((kFlushWrites - 1) * kOneWrite));
  EXPECT_NEAR(compaction_writes, 20, 5);
  // Both together keep the rate.
  EXPECT_EQ(schedule.reserve(flush, kOneWrite, /*is_urgent=*/false),
            kScheduleStart + ((kFlushWrites + compaction_writes) * kOneWrite));
}

// Each round has the last writes of a flush and a compaction, so no later write wakes either.
// The many threads delay each other's wake-ups.
TEST(RateLimiter, EndsTheLastWritesOfTwoThreads) {
  constexpr int kRounds = 40;
  const auto run_rounds = [](unsigned seed) {
    const auto limiter = rocks_settings({}, nullptr, nullptr, nullptr).rate_limiter;
    const int64_t bytes = limiter->GetSingleBurstBytes();
    std::minstd_rand random(seed);
    for (int round = 0; round < kRounds; ++round) {
      auto flush = std::async(std::launch::async, [&] {
        std::this_thread::sleep_for(kOneWrite - std::chrono::microseconds(random() % 500));
        limiter->Request(bytes / 2, rocksdb::Env::IO_HIGH, nullptr);
        limiter->Request(bytes, rocksdb::Env::IO_HIGH, nullptr);
      });
      limiter->Request(bytes / 2, rocksdb::Env::IO_LOW, nullptr);
      ASSERT_EQ(flush.wait_for(std::chrono::minutes(1)), std::future_status::ready);
    }
    EXPECT_EQ(limiter->GetTotalRequests(), 3 * kRounds);
  };
  std::vector<std::jthread> threads;
  for (unsigned seed = 1; seed <= 64; ++seed) threads.emplace_back(run_rounds, seed);
}

}  // namespace
}  // namespace kahuna::engine
