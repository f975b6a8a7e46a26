// The versions of times of day.
#include "kahuna/node/clock/calendar.h"

#include <gtest/gtest.h>

namespace kahuna::node {
namespace {

constexpr int64_t kNoonMs = 1'800'000'000'000;

// Milliseconds after noon.
int64_t version_ms(const Calendar& calendar, int64_t millis, int64_t wall, int64_t lead) {
  const Timestamp issued = txn::timestamp_of(kNoonMs + wall + lead);
  return static_cast<int64_t>(txn::millis_of(calendar.version_at(millis, kNoonMs + wall, issued))) -
         kNoonMs;
}

TEST(Calendar, ErrsTowardsThePastByTheLagOfVersions) {
  EXPECT_EQ(version_ms({}, kNoonMs, 5'000, 0), -150);
  EXPECT_EQ(version_ms({}, -5'000, 5'000, 0), -150);
}

TEST(Calendar, ACrashSinceThatTimeDoesNotMoveIt) {
  Calendar calendar;
  calendar.note(kNoonMs + 2'000, txn::timestamp_of(kNoonMs + 5'000));
  EXPECT_EQ(version_ms(calendar, -5'000, 5'000, 2'700), -150);
  EXPECT_EQ(version_ms(calendar, kNoonMs + 2'100, 5'000, 2'700), 1'950);
}

TEST(Calendar, FollowsATimelineThatIsAhead) {
  Calendar calendar;
  for (int64_t wall = 0; wall < 5'000; wall += 100)
    calendar.note(kNoonMs + wall, txn::timestamp_of(kNoonMs + 3'000 + (wall * 9 / 10)));
  EXPECT_EQ(version_ms(calendar, kNoonMs + 1'200, 5'000, 2'500), 3'900);
  EXPECT_EQ(version_ms(calendar, kNoonMs + 60'000, 90'000, 0), 59'850);
}

TEST(Calendar, ATimeAmongUndatedWritesMovesBackToTheirVersion) {
  Calendar calendar;
  calendar.note_undated(txn::timestamp_of(kNoonMs + 1'000).next(), kNoonMs + 3'000);
  EXPECT_EQ(version_ms(calendar, kNoonMs + 900, 5'000, 0), 750);
  EXPECT_EQ(version_ms(calendar, kNoonMs + 2'900, 5'000, 0), 1'000);
  EXPECT_EQ(version_ms(calendar, kNoonMs + 3'100, 5'000, 0), 2'950);
}

TEST(Calendar, CountsBackOnTheTimelineAfterTheClockWasSetBack) {
  EXPECT_EQ(version_ms({}, -1'000, 0, 3'600'000), 3'598'850);
}

}  // namespace
}  // namespace kahuna::node
