#include <gtest/gtest.h>

#include "kahuna/node/api/backup_schedule.h"

namespace kahuna::node {
namespace {

TEST(BackupSchedule, AFailureBelongsToItsScheduleDespiteClockSkew) {
  const BackupState state =
      decode_backup_state(R"({"error":"full","failed_ms":50,"failed_set_ms":70})").value();
  EXPECT_EQ(state_under({.target = "/b", .set_ms = 70}, state).error, "full");
  EXPECT_EQ(state_under({.target = "/b", .set_ms = 40}, state).error, "");
}

TEST(BackupSchedule, TheFailureOfAnOlderNodeCountsByItsTime) {
  const BackupState state = decode_backup_state(R"({"error":"full","failed_ms":50})").value();
  EXPECT_EQ(state_under({.target = "/b", .set_ms = 40}, state).error, "full");
  EXPECT_EQ(state_under({.target = "/b", .set_ms = 70}, state).error, "");
}

}  // namespace
}  // namespace kahuna::node
