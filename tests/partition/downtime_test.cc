#include "kahuna/partition/format/downtime.h"

#include <gtest/gtest.h>

#include "kahuna/partition/format/rows.h"

namespace kahuna::partition {
namespace {

constexpr int64_t kNoonMs = 1'800'000'000'000, kAnHourMs = 3'600'000;
constexpr int64_t kHourCounted = kAnHourMs - Downtime::kMarginMs;

// Each clock's distance from noon. None: that member is absent.
ClockReport clocks_at(const std::vector<std::optional<int64_t>>& all, bool begins_term = true) {
  ClockReport report{.begins_term = begins_term, .members = {}};
  for (const auto& each : all) {
    const int64_t wall_ms = each ? kNoonMs + *each : 0;
    report.members.push_back({NodeId(report.members.size() + 1), wall_ms, wall_ms});
  }
  return ClockReport::decode(report.encode()).value();
}

int64_t counted_by(const std::vector<ClockReport>& reports) {
  Downtime downtime;
  for (const ClockReport& each : reports) downtime.take(each, LogTime(5000));
  return static_cast<int64_t>(downtime.total_ms);
}

TEST(Downtime, CountsEachGapOnce) {
  const ClockReport later = clocks_at({kAnHourMs, kAnHourMs, kAnHourMs});
  EXPECT_EQ(counted_by({later}), 0);
  EXPECT_EQ(counted_by({clocks_at({0, 0, 0}), later, later, later}), kHourCounted);
}

TEST(Downtime, SubtractsTheLogTimeThatHasPassed) {
  Downtime downtime;
  downtime.take(clocks_at({0}), LogTime(0));
  downtime.take(clocks_at({2 * kAnHourMs}), LogTime(kAnHourMs));
  EXPECT_EQ(downtime.key_time(LogTime(kAnHourMs)), LogTime(kAnHourMs + kHourCounted));
  EXPECT_EQ(downtime.wall_ms(LogTime(kAnHourMs + 7)), kNoonMs + (2 * kAnHourMs) + 7);
}

TEST(Downtime, OneWrongClockAddsNothing) {
  const ClockReport before = clocks_at({0, 0, 0});
  EXPECT_EQ(counted_by({before, clocks_at({kYearMs, 0, 0})}), 0);
  EXPECT_EQ(counted_by({before, clocks_at({kYearMs, 0, {}})}), 0);
  EXPECT_EQ(counted_by({before, clocks_at({kYearMs, {}, {}})}), 0);
  EXPECT_EQ(counted_by({before, clocks_at({-kYearMs, kAnHourMs, kAnHourMs})}), kHourCounted);
  EXPECT_EQ(counted_by({clocks_at({-kYearMs, 0, {}}), clocks_at({0, 0, 0})}), 0);
}

TEST(Downtime, IgnoresStepsWithinATerm) {
  const std::vector<std::optional<int64_t>> stepped{kAnHourMs};
  EXPECT_EQ(counted_by({clocks_at({0}), clocks_at(stepped, false), clocks_at(stepped)}), 0);
}

TEST(Downtime, AMemberThatWasAbsentMeasuresOnlyTheLastGap) {
  EXPECT_EQ(counted_by({clocks_at({0, 0, 0}), clocks_at({kAnHourMs, kAnHourMs, {}}),
                        clocks_at({kYearMs, {}, 2 * kAnHourMs})}),
            2 * kHourCounted);
}

TEST(Downtime, AWrongClockDoesNotMoveThatOfAnAbsentMember) {
  EXPECT_EQ(counted_by({clocks_at({0, 0, 0, 0, 0}),
                        clocks_at({0, 0, {}, kYearMs, 0}, /*begins_term=*/false),
                        clocks_at({{}, kAnHourMs, kAnHourMs, kAnHourMs, kAnHourMs})}),
            kHourCounted);
}

TEST(Downtime, AGapLeavesHeldKeysHeld) {
  const int64_t counted = counted_by({clocks_at({0}), clocks_at({200 * kYearMs})});
  EXPECT_TRUE(is_held_ttl(held_ttl_ms(0) - counted));
}

TEST(Downtime, OnlyAStateThatHasOneTakesTheNewFormat) {
  StateRow state;
  state.level = kDowntimeLevel;
  state.ages.add(Watermark(3), LogTime(10), 16'000);
  std::string value;
  make_state_value(state, value);
  EXPECT_EQ(value[0], 4);
  EXPECT_EQ(read_state_value(value), state);
  state.downtime.take(clocks_at({0, 0}), LogTime(10));
  state.downtime.take(clocks_at({kAnHourMs, kAnHourMs}), LogTime(10));
  make_state_value(state, value);
  EXPECT_EQ(read_state_value(value), state);
  EXPECT_TRUE(is_newer_state_value(value, SemanticLevel(12)));
  EXPECT_FALSE(read_state_value(value.substr(0, value.size() - 32)));
}

}  // namespace
}  // namespace kahuna::partition
