#include "kahuna/backup/restored_state.h"

#include <gtest/gtest.h>

#include <map>

#include "kahuna/partition/format/lease.h"
#include "kahuna/partition/format/position.h"

namespace kahuna::backup {
namespace {

constexpr int64_t kTakenMs = 1'800'000'000'000;

class RestoreClock final : public Clock {
 public:
  explicit RestoreClock(int64_t age_ms) : wall_(WallTime() + Duration::millis(kTakenMs + age_ms)) {}
  Time now() const override { return {}; }
  WallTime wall() const override { return wall_; }
  TimerId call_at(Time /*deadline*/, Callback<void()> /*task*/) override { return 0; }
  void cancel(TimerId /*id*/) override {}

 private:
  WallTime wall_;
};

using TimesLeft = std::map<std::string, int64_t>;

// The time that three records have left when the new cluster starts, `start_ms` after the backup.
TimesLeft restore_aged(int64_t age_ms, int64_t start_ms, bool keeps_ttls, uint64_t expired_keys) {
  RestoreClock clock(age_ms);
  Host host{};
  host.clock = &clock;
  RestoredState state({.directory = {}, .partitions = 1, .keeps_ttls = keeps_ttls}, host);
  engine::WriteBatch batch;
  const auto add = [&](std::string_view key, uint64_t left_ms, uint8_t type) {
    partition::RecordRow record;
    record.revision = Revision(0);
    record.fields = {.deadline = LogTime(70'000 + left_ms), .type = type};
    EXPECT_TRUE(state.add({.log_time = LogTime(70'000)}, {{partition::position_of(key), record}},
                          {.wall_ms = kTakenMs}, batch));
  };
  add("short", 10'000, 0);
  add("long", 900'000, 0);
  add("lease", 10'000, partition::kLeaseType);
  engine::WriteBatch last;
  EXPECT_EQ(state.finish(Timestamp(uint64_t{kTakenMs} << 16U), last).expired_keys, expired_keys);

  partition::StateRow row;
  engine::WriteBatch::for_each_in(last.bytes(), [&](const auto& each) {
    if (each.row == partition::make_state_row(PartitionId(1)))
      row = partition::read_state_value(each.value).value();
  });
  const int64_t started = kTakenMs + start_ms;
  row.downtime.take({.begins_term = true, .members = {{NodeId(1), started, started}}},
                    row.log_time);
  TimesLeft left;
  engine::WriteBatch::for_each_in(batch.bytes(), [&](const auto& each) {
    const partition::Fields fields = partition::read_record_row(each.row, each.value)->fields;
    const LogTime now = keeps_log_time(fields) ? row.log_time : row.downtime.key_time(row.log_time);
    left[partition::key_of(partition::position_in_record_row(each.row))] =
        std::max<int64_t>(static_cast<int64_t>(fields.deadline.value() - now.value()), 0);
  });
  return left;
}

TEST(RestoredState, KeysLoseTheAgeAndTheTimeUntilTheStart) {
  EXPECT_EQ(restore_aged(60'000, 100'000, false, 1),
            (TimesLeft{{"short", 0}, {"long", 800'500}, {"lease", 10'000}}));
}

TEST(RestoredState, AClockBehindTheBackupLeavesTheAgeToTheCluster) {
  EXPECT_EQ(restore_aged(-partition::kYearMs, 100'000, false, 0),
            (TimesLeft{{"short", 0}, {"long", 800'000}, {"lease", 10'000}}));
}

TEST(RestoredState, KeepsTheTimesOnRequest) {
  EXPECT_EQ(restore_aged(60'000, 100'000, true, 0),
            (TimesLeft{{"short", 10'000}, {"long", 900'000}, {"lease", 10'000}}));
}

}  // namespace
}  // namespace kahuna::backup
