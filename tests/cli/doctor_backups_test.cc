#include <gtest/gtest.h>

#include "kahuna/cli/data/doctor.h"

namespace kahuna::cli {
namespace {

TEST(DoctorBackups, TwoIntervalsAndTenMinutesWithoutABackupAreAProblem) {
  const auto level = [](const std::string& last_target, int now_seconds) {
    Findings findings;
    examine_backups(
        parse_json(R"({"schedule":{"target":"/b","every_seconds":100,"set_ms":50000},)"
                   R"("last":{"began_ms":1000,"target":")" +
                   last_target + R"("},"now_ms":)" + std::to_string(now_seconds) + "000}")
            .value(),
        findings);
    return findings.all.at(0).level;
  };
  EXPECT_EQ(level("/b", 801), Findings::Level::kOk);
  EXPECT_EQ(level("/b", 802), Findings::Level::kProblem);
  EXPECT_EQ(level("/earlier", 850), Findings::Level::kOk);
  EXPECT_EQ(level("/earlier", 851), Findings::Level::kProblem);
}

}  // namespace
}  // namespace kahuna::cli
