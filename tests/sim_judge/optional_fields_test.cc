// `kahuna check` on history files that leave out optional fields.
#include <fmt/core.h>
#include <gtest/gtest.h>

#include "sim/cli/command_check.h"

namespace kahuna::sim {
namespace {

std::string file_line(int process, std::string_view type, std::string_view f, std::string_view key,
                      std::string_view fields) {
  return fmt::format(R"({{"process":{},"type":"{}","f":"{}","key":"{}",{}}})", process, type, f,
                     key, fields) +
         "\n";
}
std::string file_call(std::string_view f, std::string_view request, std::string_view reply,
                      std::string_view key = "a/1") {
  return file_line(0, "invoke", f, key, request) + file_line(0, "ok", f, key, reply);
}
std::string file_write(int value, std::string_view key = "a/1") {
  return file_call("write", fmt::format(R"("value":{})", value), R"("done":true)", key);
}
std::string file_read(std::string_view reply) {
  return file_call("read", R"("value":null)", reply);
}
std::string file_verdict(const std::string& text) {
  const auto history = History::from_json_lines(text);
  if (!history) return "refused";
  return verdict_of(check_history(*history, Isolation::kStrictSerializable).finding());
}

TEST(OptionalFields, AHistoryWithoutASuccessDoesNotPass) {
  EXPECT_EQ(file_verdict(""), "UNKNOWN");
  EXPECT_EQ(file_verdict(R"({"process":0,"type":"invoke","f":"write","key":"a/1","value":1})"),
            "UNKNOWN");
}

TEST(OptionalFields, ValuesAndTheGivenRevisionsAreChecked) {
  const std::string writes = file_write(1) + file_write(2);
  EXPECT_EQ(file_verdict(writes + file_read(R"("value":2)")), "PASS");
  EXPECT_EQ(file_verdict(writes + file_read(R"("value":1)")), "FAIL");
  EXPECT_EQ(file_verdict(writes + file_read(R"("value":2,"revision":1)")), "PASS");
  EXPECT_EQ(file_verdict(writes + file_read(R"("value":2,"revision":0)")), "FAIL");
}

TEST(OptionalFields, UncheckedLocksAndSequencesAreNoPass) {
  for (const char* f : {"lock", "next"}) {
    const std::string other = file_call(f, R"("value":1)", R"("value":1,"done":true)", "name");
    EXPECT_EQ(file_verdict(file_write(1) + other), "UNKNOWN") << f;
    EXPECT_EQ(file_verdict(file_write(1) + other + file_read(R"("value":2)")), "FAIL") << f;
  }
}

TEST(OptionalFields, TheSimulatorStillRequiresRevisions) {
  EXPECT_EQ(check_registers(*History::from_json_lines(file_write(1))).finding, Finding::kViolation);
}

TEST(OptionalFields, NullIsNoCondition) {
  const auto verdict = [](std::string_view f, std::string_view more) {
    return file_verdict(file_call(f, fmt::format(R"("value":1,"if_value":null,{})", more),
                                  R"("done":true,"revision":null,"stamp":null)"));
  };
  EXPECT_EQ(verdict("write", R"("if_revision":null)"), "PASS");
  EXPECT_EQ(verdict("cas", R"("if_absent":true)"), "PASS");
  EXPECT_EQ(verdict("cas", R"("if_absent":false)"), "refused");
}

TEST(OptionalFields, TheConditionOfADeleteCounts) {
  for (const int compared : {1, 2})
    for (const bool done : {false, true})
      EXPECT_EQ(file_verdict(file_write(1) + file_call("delete",
                                                       fmt::format(R"("if_value":{})", compared),
                                                       fmt::format(R"("done":{})", done))),
                done == (compared == 1) ? "PASS" : "FAIL");
}

TEST(OptionalFields, AScanWithoutRevisionsReadsOneInstant) {
  const auto verdict = [](std::string_view rows) {
    return file_verdict(
        file_line(1, "invoke", "scan", "a", R"("value":null)") + file_write(1) +
        file_write(2, "a/2") +
        file_line(1, "ok", "scan", "a", fmt::format(R"("complete":true,"value":{})", rows)));
  };
  EXPECT_EQ(verdict(R"([["a/1",1]])"), "PASS");
  EXPECT_EQ(verdict(R"([["a/1",1,null],["a/2",2,0]])"), "PASS");
  EXPECT_EQ(verdict(R"([["a/2",2]])"), "FAIL");
}

}  // namespace
}  // namespace kahuna::sim
