#include "kahuna/node/transactions/speculation.h"

#include <gtest/gtest.h>

#include "kahuna/node/lock_table/lock_rules.h"

namespace kahuna::node::speculation_test {
namespace {

using namespace literals;
constexpr Time kStart = Time::from_nanos(1'000'000'000);

TEST(Speculation, LockLastsAsLongAsRecentWritersNeeded) {
  Speculation locks;
  locks.on_conflict("k", kStart);
  EXPECT_EQ(locks.lasts("k", kStart), Speculation::kLastsMin);
  locks.on_used("k", 30_ms);
  EXPECT_EQ(locks.lasts("k", kStart), 70_ms);
  locks.on_used("k", 5_s);
  EXPECT_EQ(locks.lasts("k", kStart), kShortLock);
  for (int i = 0; i < 2000; ++i) locks.on_used("k", 1_ms);
  EXPECT_EQ(locks.lasts("k", kStart), 12_ms);
}

TEST(Speculation, ClaimsAreShortWhileUnusedLocksHaveSpentTheCredit) {
  Speculation locks;
  locks.on_conflict("k", kStart);
  locks.on_used("k", 100_ms);
  const Time expired = kStart + locks.lasts("k", kStart);
  locks.on_unused("k", kStart, expired, /*delays=*/true);
  EXPECT_EQ(locks.lasts("k", expired), Speculation::kLastsMin);
  EXPECT_EQ(locks.usual_length("k"), 210_ms);
  EXPECT_EQ(locks.lasts("k", expired + 2_s), 210_ms);
}

TEST(Speculation, OneKeyWithoutCreditShortensTheWholeClaim) {
  Speculation locks;
  const std::vector<LockRange> claim{{"a"}, {"cold"}, {"k"}};
  for (const char* key : {"a", "k"}) {
    locks.on_conflict(key, kStart);
    locks.on_used(key, 100_ms);
  }
  EXPECT_EQ(locks.lasts(claim, kStart), 210_ms);
  locks.on_unused("k", kStart, kStart + 210_ms, /*delays=*/true);
  EXPECT_EQ(locks.lasts(claim, kStart + 210_ms), Speculation::kLastsMin);
}

TEST(Speculation, UnusedLocksTakeATenthOfTheTime) {
  Speculation locks;
  Duration wasted;
  for (Time now = kStart; now < kStart + 100_s; now = now + 10_ms) {
    locks.on_conflict("k", now);
    if (!locks.allows("k", now)) continue;
    locks.on_unused("k", now, now + 10_ms, /*delays=*/true);
    wasted = wasted + 10_ms;
  }
  EXPECT_GT(wasted, 9_s);
  EXPECT_LE(wasted, 10_s + Speculation::kBurst + 10_ms);
}

TEST(Speculation, OnlyTheWriteOfItsClientMakesATurnGrow) {
  Speculation turns;
  turns.on_conflict("k", kStart);
  turns.on_unused("k", kStart, kStart + 10_ms, /*delays=*/true, /*client=*/1);
  turns.on_late_write("k", kStart + 20_ms, /*client=*/2);
  EXPECT_EQ(turns.usual_length("k"), Speculation::kLastsMin);
  turns.on_late_write("k", kStart + 40_ms, /*client=*/1);
  EXPECT_EQ(turns.usual_length("k"), 90_ms);
}

TEST(Speculation, TurnGrowsAfterItsWriteCameLate) {
  Speculation turns;
  turns.on_conflict("k", kStart);
  turns.on_unused("k", kStart, kStart + 10_ms, /*delays=*/true);
  turns.on_late_write("k", kStart + 40_ms);
  EXPECT_EQ(turns.lasts("k", kStart), 90_ms);
  EXPECT_FALSE(turns.allows("k", kStart + Speculation::kRemembered));
}

}  // namespace
}  // namespace kahuna::node::speculation_test
