#include "kahuna/txn/timeline.h"

#include <gtest/gtest.h>
#include <rapidcheck.h>

namespace kahuna::txn {
namespace {

constexpr int64_t kToday = 1'797'800'000'000;  // milliseconds

WallTime wall_at(int64_t millis) {
  return WallTime::from_nanos(millis * 1'000'000);
}
Time after(int64_t millis) {
  return Time::from_nanos(millis * 1'000'000);
}

// Issues one, and records a window whenever that is needed.
Timestamp issue(Timeline& timeline, Time now, WallTime wall, Timestamp above = {}) {
  auto issued = timeline.issue(now, wall, above);
  if (issued) return *issued;
  timeline.recorded(timeline.next_end());
  return timeline.issue(now, wall, above).value();
}

TEST(Timeline, FollowsTheWallClock) {
  Timeline timeline;
  timeline.begin({}, after(0));
  EXPECT_EQ(millis_of(issue(timeline, after(0), wall_at(kToday))), uint64_t{kToday});
  EXPECT_EQ(millis_of(issue(timeline, after(500), wall_at(kToday + 500))), uint64_t{kToday} + 500);
  // The machine was suspended, or its clock is right again.
  EXPECT_EQ(millis_of(issue(timeline, after(600), wall_at(kToday + 90'000))),
            uint64_t{kToday} + 90'000);
}

TEST(Timeline, GoesOnSlowlyWhenTheWallClockIsBehind) {
  Timeline timeline;
  timeline.begin({}, after(0));
  issue(timeline, after(0), wall_at(kToday));
  EXPECT_EQ(millis_of(issue(timeline, after(1000), wall_at(kToday - 60'000))),
            uint64_t{kToday} + 900);
}

TEST(Timeline, IssuesNothingBeyondItsWindow) {
  Timeline timeline;
  timeline.begin({}, after(0));
  EXPECT_FALSE(timeline.issue(after(0), wall_at(kToday), {}).has_value());
  const Timestamp end = timeline.next_end();
  EXPECT_EQ(millis_of(end), uint64_t{kToday} + Timeline::kWindowMillis);
  timeline.recorded(end);
  EXPECT_TRUE(timeline.issue(after(0), wall_at(kToday), {}).has_value());
  EXPECT_FALSE(timeline.ends_soon());
  EXPECT_FALSE(timeline.issue(after(4000), wall_at(kToday + 4000), {}).has_value());
}

TEST(Timeline, LeadsOfCrashedLeadersDoNotAddUp) {
  Timestamp recorded;
  for (int64_t millis = 0; millis < 5'000; millis += 5) {
    Timeline timeline;
    timeline.begin(recorded, after(millis));
    const Timestamp issued = issue(timeline, after(millis), wall_at(kToday + millis));
    ASSERT_LE(millis_of(issued), kToday + millis + Timeline::kWindowMillis);
    recorded = timeline.next_end();
  }
}

TEST(Timeline, AClosedWindowEndsRightAboveTheLastTimestamp) {
  Timeline timeline;
  timeline.begin({}, after(0));
  const Timestamp last = issue(timeline, after(0), wall_at(kToday));
  EXPECT_TRUE(timeline.ends_after(wall_at(kToday + 100)));
  const Timestamp end = timeline.close();
  EXPECT_EQ(end.value(), last.value() + 2);
  EXPECT_FALSE(timeline.issue(after(0), wall_at(kToday), {}).has_value());
}

TEST(Timeline, AWindowNeedsClosingUntilItsClosedEndWasRead) {
  Timeline timeline;
  timeline.begin({}, after(0));
  issue(timeline, after(0), wall_at(kToday));
  const Timestamp end = timeline.close();
  EXPECT_TRUE(timeline.ends_after(wall_at(kToday + 100)));
  timeline.begin(end, after(0));
  EXPECT_FALSE(timeline.ends_after(wall_at(kToday + 100)));
}

TEST(Timeline, FarAheadOfTheWallClockItsWindowsGrowAndSlowWritesSuffice) {
  Timeline timeline;
  timeline.begin(timestamp_of(kToday + 3'600'000), after(0));
  EXPECT_FALSE(timeline.issue(after(0), wall_at(kToday), {}).has_value());
  timeline.recorded(timeline.next_end());
  EXPECT_TRUE(timeline.issue(after(500), wall_at(kToday + 500), {}).has_value());
  const Timestamp later = issue(timeline, after(30'000), wall_at(kToday + 30'000));
  EXPECT_EQ(millis_of(timeline.next_end()), millis_of(later) + Timeline::kWindowMillis);
}

TEST(Timeline, LeaderThatKeepsObservingItsOwnEndGainsNoLead) {
  Timeline timeline;
  timeline.begin({}, after(0));
  const WallTime wall = wall_at(kToday + 60'000);
  issue(timeline, after(60'000), wall);
  for (int election = 0; election < 3; ++election)
    issue(timeline, after(60'000), wall, timeline.next_end());
  EXPECT_LE(millis_of(timeline.next_end()), kToday + 60'010 + Timeline::kWindowMillis);
}

TEST(Timeline, NeverRecordsAnEarlierEnd) {
  Timeline timeline;
  timeline.begin({}, after(0));
  issue(timeline, after(0), wall_at(kToday));
  const Timestamp end = timeline.next_end();
  issue(timeline, after(10), wall_at(kToday - 60'000));
  EXPECT_GE(timeline.next_end(), end);
}

// Whatever the clocks do, and however often another leader begins from what is on record.
TEST(Timeline, RisesAcrossLeaders) {
  ASSERT_TRUE(rc::check([] {
    Timeline timeline;
    Timestamp recorded, last;
    Time now;
    timeline.begin(recorded, now);
    for (int i = 0; i < 100; ++i) {
      now = now + Duration::millis(*rc::gen::inRange(0, 2000));
      if (*rc::gen::inRange(0, 8) == 0) {
        if (*rc::gen::arbitrary<bool>()) recorded = timeline.close();
        timeline = Timeline();
        timeline.begin(recorded, now);
      }
      const WallTime wall = wall_at(kToday + *rc::gen::inRange(-100'000, 100'000));
      const Timestamp above(*rc::gen::inRange<uint64_t>(0, 3) + last.value());
      auto issued = timeline.issue(now, wall, above);
      if (!issued) {
        recorded = timeline.next_end();
        timeline.recorded(recorded);
        issued = timeline.issue(now, wall, above);
      }
      RC_ASSERT(issued.has_value());
      RC_ASSERT(*issued > last);
      RC_ASSERT(*issued > above);
      RC_ASSERT(*issued < recorded);
      RC_ASSERT(issued->value() % kSpacing == 0u);
      last = *issued;
    }
  }));
}

}  // namespace
}  // namespace kahuna::txn
