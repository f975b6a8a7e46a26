#include <gtest/gtest.h>

#include "kahuna/client/keys.h"
#include "sim/cluster/checker_clock.h"

namespace kahuna::sim {
namespace {

constexpr int64_t kClockEpochMs = 1'000'000;
constexpr Time kClockReadAt = Time::from_nanos(100'000'000'000);

// The finding for one reply at 100 s whose version is so far ahead.
Finding finding_for_lead(int64_t lead_ms, ClockBounds bounds = {}) {
  bounds.epoch = WallTime::from_nanos(kClockEpochMs * 1'000'000);
  History history;
  const auto millis = static_cast<uint64_t>(kClockEpochMs + 100'000 + lead_ms);
  history.complete_ok(history.invoke({.key = history.name("k")}, kClockReadAt),
                      {.version = client::timestamp_of(millis).value()}, kClockReadAt);
  return check_clock(history, bounds).finding;
}

TEST(ClockChecker, AllowsALeadOnlyAfterAFailover) {
  EXPECT_EQ(finding_for_lead(100), Finding::kOk);
  EXPECT_EQ(finding_for_lead(2000), Finding::kViolation);
  EXPECT_EQ(finding_for_lead(2000, {.first_failover = kClockReadAt + Duration::seconds(1)}),
            Finding::kViolation);
  EXPECT_EQ(finding_for_lead(3000, {.first_failover = Time()}), Finding::kOk);
  EXPECT_EQ(finding_for_lead(4000, {.first_failover = Time()}), Finding::kViolation);
}

TEST(ClockChecker, AddsSkewAndDrift) {
  EXPECT_EQ(finding_for_lead(2000, {.skew = Duration::seconds(2)}), Finding::kOk);
  EXPECT_EQ(finding_for_lead(2000, {.drift_ppb = 20'000'000}), Finding::kOk);
  EXPECT_EQ(finding_for_lead(3000, {.drift_ppb = 20'000'000}), Finding::kViolation);
}

TEST(ClockChecker, EndsAtTheFirstFaultOfAClock) {
  EXPECT_EQ(finding_for_lead(60'000, {.sound_until = kClockReadAt}), Finding::kOk);
}

}  // namespace
}  // namespace kahuna::sim
