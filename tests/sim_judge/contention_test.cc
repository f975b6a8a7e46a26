// The checker of the workload `contention`. Each test changes a right history into a wrong one.
#include <gtest/gtest.h>

#include "sim/contention/checker.h"

namespace kahuna::sim::contention {
namespace {

class ContentionChecker : public ::testing::Test {
 protected:
  // It begins after all earlier ones have ended.
  Request& append(Request request) {
    request.completion = Completion::kOk;
    request.began = ++events;
    request.ended = ++events;
    return round.requests.emplace_back(std::move(request));
  }
  Request& add(int64_t earlier_writes) {
    return append(
        {.keys = {0}, .adds = {{0, kOneWrite}}, .found = {{0, earlier_writes * kOneWrite}}});
  }
  Request& transfer() { return append({.keys = {0, 1}, .adds = after, .found = before}); }

  bool passes() const { return check_round(round).finding == Finding::kOk; }
  bool reports(std::string_view text) const { return check_round(round).text.contains(text); }

  const Values before{{0, 0}, {1, 0}}, after{{0, kOneWrite - 5}, {1, kOneWrite + 5}};
  const Values torn{{0, 0}, {1, kOneWrite + 5}};
  Round round{.accounts = 3};
  EventNumber events = 0;
};

TEST_F(ContentionChecker, RejectsHalfATransferInAFailedAttempt) {
  transfer();
  Request& reader = append({.attempts = {before, after}});
  reader.completion = Completion::kFail;
  EXPECT_TRUE(passes());
  reader.attempts[0] = torn;
  EXPECT_TRUE(reports("half of a transfer"));
}

TEST_F(ContentionChecker, AcceptsAnUnknownTransferWholeOrNotAtAll) {
  round.accounts = 2;
  transfer().completion = Completion::kInfo;
  Request& reader = append({.found = before});
  EXPECT_TRUE(passes());
  reader.found = after;
  EXPECT_TRUE(passes());
  reader.found = torn;
  EXPECT_TRUE(reports("sum to 5"));
}

TEST_F(ContentionChecker, RejectsALostUpdate) {
  add(0).ended = 10;
  Request& second = add(1);
  EXPECT_TRUE(passes());
  second.found[0] = 0;
  EXPECT_TRUE(reports("replace the same value"));
}

TEST_F(ContentionChecker, RejectsAStaleRead) {
  Request& write = transfer();
  Request& reader = append({.found = before});
  EXPECT_TRUE(reports("misses a write"));
  write.found.clear();
  EXPECT_TRUE(reports("0 writes instead of 1 to 1"));
  reader.began = write.began;
  EXPECT_TRUE(passes());
}

TEST_F(ContentionChecker, RejectsARepeatedOrRefusedWrite) {
  Request& write = add(0);
  Request& reader = append({.found = {{0, 2 * kOneWrite}}});
  EXPECT_TRUE(reports("2 writes instead of 1 to 1"));
  reader.found[0] = kOneWrite;
  EXPECT_TRUE(passes());
  write.completion = Completion::kFail;
  EXPECT_TRUE(reports("1 writes instead of 0 to 0"));
}

TEST_F(ContentionChecker, RejectsMergedOrSkippedRevisions) {
  auto& rows = round.revisions.emplace_back().rows;
  rows = {{0, kOneWrite}, {1, 2 * kOneWrite}, {0, kOneWrite}, {2, 3 * kOneWrite}};
  EXPECT_TRUE(passes());
  rows.back() = {2, 4 * kOneWrite};
  EXPECT_TRUE(reports("4 writes of account 0 at revision 2"));
  add(0).is_of_redis = true;
  EXPECT_TRUE(passes());
  rows.back() = {3, 4 * kOneWrite};
  EXPECT_TRUE(reports("skips revision 2"));
}

TEST_F(ContentionChecker, RejectsARepeatedOrRefusedJob) {
  Request& push = append({.pushed = "job"});
  append({.popped = "job"});
  EXPECT_TRUE(passes());
  append({.popped = "job"});
  EXPECT_TRUE(reports("popped twice"));
  push.completion = Completion::kFail;
  EXPECT_TRUE(reports("never pushed"));
}

TEST_F(ContentionChecker, RejectsAnErrorOnlyWithoutFaults) {
  Request& request = transfer();
  request.completion = Completion::kInfo;
  EXPECT_TRUE(passes());
  round.must_progress = true;
  EXPECT_TRUE(reports("fails without a fault"));
  request.stalls = true;
  EXPECT_TRUE(passes());
}

TEST_F(ContentionChecker, RejectsStarvation) {
  round.must_progress = true;
  Request& slow = append({.keys = {0}});
  for (int i = 0; i < 100; ++i) add(i);
  slow.ended = round.requests[round.clients].ended + 1;
  EXPECT_TRUE(passes());
  slow.ended = ++events;
  EXPECT_TRUE(reports("100 later writes"));
  slow.keys = {0, 1};
  EXPECT_TRUE(passes());
  slow.attempts.resize(20);
  EXPECT_TRUE(reports("needs 20 attempts"));
}

TEST_F(ContentionChecker, RejectsAClientBelowATenthOfTheAverageShare) {
  round.must_progress = true;
  for (int i = 0; i < 59; ++i) add(i);
  for (int i = 0; i < 50; ++i) append({.keys = {0}, .has_lost = true, .client = 1});
  EXPECT_TRUE(reports("client 1 has 0 successes and 50 conflicts"));
  for (int i = 59; i < 61; ++i) add(i).client = 1;
  EXPECT_TRUE(reports("client 1 has 2 successes"));
  add(61).client = 1;
  EXPECT_TRUE(passes());
  round.requests.back().is_pipelined = true;
  EXPECT_FALSE(passes());
  round.must_progress = false;
  EXPECT_TRUE(passes());
}

TEST_F(ContentionChecker, RejectsALoopThatStarvesAmongLoops) {
  round.must_progress = true;
  for (int i = 0; i < 59; ++i) add(i).kind = "put";
  for (int i = 0; i < 50; ++i) append({.kind = "put", .keys = {0}, .has_lost = true, .client = 1});
  EXPECT_TRUE(reports("client 1 has 0 successes and 50 conflicts"));
}

TEST_F(ContentionChecker, ComparesAWriterOnlyWithThoseOfItsKeys) {
  round.must_progress = true;
  for (int i = 0; i < 59; ++i) add(i);
  append({.keys = {1}, .has_lost = true, .client = 1});
  EXPECT_TRUE(passes());
  append({.keys = {1, 0}, .has_lost = true, .client = 1});
  EXPECT_TRUE(reports("client 1 has 0 successes"));
}

TEST_F(ContentionChecker, RejectsAThirdBodyOfASlowWriter) {
  round.must_progress = true;
  Request& slow = transfer();
  slow.body = Duration::millis(1'500);
  slow.attempts = {before, {{0, 0}}, before};  // the second one ends at a read
  EXPECT_TRUE(passes());
  slow.attempts.push_back(before);
  EXPECT_TRUE(reports("runs its body 3 times"));
  Request& older = append({.keys = {0}, .has_lost = true, .client = 1});
  older.began_at = slow.began_at;
  older.ended_at = slow.began_at + Duration::seconds(2);
  EXPECT_TRUE(passes());
  slow.attempts.push_back(before);
  EXPECT_TRUE(reports("runs its body 4 times"));
}

TEST_F(ContentionChecker, RejectsWritersThatWaitForSlowReaders) {
  round.must_progress = true;
  append({.keys = {0}, .body = Duration::millis(200)});
  const auto write_every = [&](int64_t period_ms, int64_t takes_ms) {
    for (Time time; Request& request : round.requests) {
      request.began_at = time = time + Duration::millis(period_ms);
      request.ended_at = time + Duration::millis(takes_ms);
    }
  };
  for (int i = 0; i < 10; ++i) add(i);
  write_every(200, 10);
  EXPECT_TRUE(passes());
  write_every(200, 200);
  EXPECT_TRUE(reports("stop the writers for 2000 of 2000 ms"));
}

}  // namespace
}  // namespace kahuna::sim::contention
