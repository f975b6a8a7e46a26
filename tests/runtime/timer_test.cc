#include "runtime/timer.h"

#include <gtest/gtest.h>

#include "runtime/backoff.h"
#include "tests/runtime/manual_loop.h"

namespace kahuna {
namespace {

TEST(OwningTimer, RunsOnlyItsLastTaskAndNoneAfterItsEnd) {
  ManualLoop loop;
  int sum = 0;
  auto timer = std::make_unique<Timer>(loop);
  timer->start_after(Duration::seconds(1), [&] { sum += 1; });
  timer->start_after(Duration::seconds(2), [&] {
    sum += 10;
    EXPECT_FALSE(timer->is_pending());
    timer->start_after(Duration::seconds(1), [&] { sum += 100; });
    timer.reset();
  });
  loop.advance(Duration::seconds(10));
  EXPECT_EQ(sum, 10);
}

TEST(OwningTimer, AnAlarmRunsOnceAtTheEarliestTime) {
  ManualLoop loop;
  int runs = 0;
  Alarm alarm(loop, [&] { ++runs; });
  for (const int64_t seconds : {3, 1, 2}) alarm.within(Duration::seconds(seconds));
  loop.advance(Duration::seconds(1));
  EXPECT_EQ(runs, 1);
  loop.advance(Duration::seconds(9));
  EXPECT_EQ(runs, 1);
}

TEST(Lifetime, DisablesCallbacksWhenItEnds) {
  int sum = 0;
  auto lifetime = std::make_unique<Lifetime>();
  auto add = lifetime->guard([&](int number) { sum += number; });
  add(1);
  lifetime.reset();
  add(10);
  EXPECT_EQ(sum, 1);
}

TEST(Backoff, DoublesUpToItsMaximum) {
  Backoff backoff(Duration::millis(2), Duration::millis(5));
  for (const int64_t expected : {2, 4, 5, 5}) EXPECT_EQ(backoff.next().millis(), expected);
  backoff.reset();
  EXPECT_EQ(backoff.current().millis(), 2);
}

}  // namespace
}  // namespace kahuna
