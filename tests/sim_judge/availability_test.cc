// The checker of errors in a healthy period, and the runs that have such a period.
#include "sim/checkers/availability.h"

#include <gtest/gtest.h>

#include "sim/run/runner.h"

namespace kahuna::sim {
namespace {

class Availability : public ::testing::Test {
 protected:
  static Time at(int64_t millis) { return Time() + Duration::millis(millis); }

  void fails_after(int64_t millis, ErrorCode code, std::string text = "") {
    request.error = {code, std::move(text)};
    request.ended = request.began + Duration::millis(millis);
  }
  void add_load(int operations, Time invoked = at(10'000)) {
    for (int i = 0; i < operations; ++i) history.invoke({.key = history.name("k")}, invoked);
  }
  Judgement check() const {
    History all = history;
    all.note_failure(request);
    return check_availability(all, period);
  }
  bool passes() const { return check().finding == Finding::kOk; }

  History history;
  HealthyPeriod period{.from = at(10'000), .to = at(60'000), .commit = Duration::millis(10)};
  FailedRequest request{.request = "put k", .began = at(20'000), .timeout = Duration::seconds(10)};
};

TEST_F(Availability, AcceptsAShortTimeoutBehindTheLocksOfASession) {
  request.timeout = Duration::seconds(2);
  fails_after(2'000, ErrorCode::kTimeout);
  EXPECT_FALSE(passes());
  period.session_calls = {at(12'000), at(30'000)};
  EXPECT_FALSE(passes());
  period.session_calls.push_back(at(19'000));
  EXPECT_TRUE(passes());
  fails_after(4'000, ErrorCode::kTimeout);
  EXPECT_FALSE(passes());
}

TEST_F(Availability, RejectsARequestThatTimesOutInTheQueueOfAnIdleNode) {
  fails_after(9'000, ErrorCode::kOverloaded);
  request.error.text = "the request has waited for too long";
  EXPECT_FALSE(passes());
}

TEST_F(Availability, RejectsEveryErrorOfEveryProtocol) {
  add_load(1);
  for (const Api api : {Api::kNative, Api::kRedis, Api::kEtcd, Api::kHttp}) {
    request.api = api;
    for (auto code = uint8_t{1}; code <= static_cast<uint8_t>(ErrorCode::kDenied); ++code) {
      fails_after(5, static_cast<ErrorCode>(code), "try again");
      EXPECT_EQ(check().kind, "availability") << name_of(request.error.code);
    }
  }
  EXPECT_TRUE(check().text.contains("put k -> after 5 ms denied: try again")) << check().text;
}

TEST_F(Availability, ARefusalWithoutTextNeedsALoweredLimitOfConnections) {
  request.api = Api::kHttp;
  fails_after(5, ErrorCode::kUnavailable, "the server answers with 503: ");
  EXPECT_FALSE(passes());
  period.lowered.connections = true;
  EXPECT_TRUE(passes());
  fails_after(5, ErrorCode::kUnavailable, "the server answers with 503: no leader");
  EXPECT_FALSE(passes());
}

TEST_F(Availability, AcceptsErrorsOutsideThePeriod) {
  fails_after(5, ErrorCode::kUnavailable);
  period.from = request.began + Duration::millis(1);
  EXPECT_TRUE(passes());
  period.from = request.began;
  EXPECT_FALSE(passes());
  period.to = request.began + Duration::millis(1);
  EXPECT_TRUE(passes());
}

TEST_F(Availability, RejectsATimeoutBelowTheStatedLoad) {
  fails_after(10'000, ErrorCode::kTimeout);
  add_load(32);
  EXPECT_FALSE(passes());
  add_load(100, at(1'000));  // of clients that vanished under faults
  EXPECT_FALSE(passes());
  add_load(32);
  EXPECT_TRUE(passes());
}

TEST_F(Availability, RejectsARefusalBeforeTheDeadlineUnderAnyLoad) {
  add_load(1'000);
  fails_after(2'500, ErrorCode::kOverloaded);
  EXPECT_FALSE(passes());
  request.timeout = Duration::seconds(3);
  EXPECT_TRUE(passes());
  request.timeout = {};  // as of a Redis command
  EXPECT_FALSE(passes());
}

TEST_F(Availability, RejectsAnUnknownOutcomeAfterAWaitInAQueue) {
  add_load(1'000);
  fails_after(10'000, ErrorCode::kUnknown);
  EXPECT_FALSE(passes());
  request.timeout = Duration::millis(200);
  fails_after(200, ErrorCode::kUnknown);
  EXPECT_TRUE(passes());
  fails_after(20, ErrorCode::kUnknown);
  EXPECT_FALSE(passes());
}

TEST_F(Availability, AcceptsALimitOnlyWhereItIsLoweredAndForItsOwnError) {
  fails_after(5, ErrorCode::kTooOld);
  period.lowered.requests_of_a_loop = true;
  EXPECT_FALSE(passes());
  period.lowered.stored_replies = true;
  EXPECT_EQ(limit_behind(request, history, period), "stored replies");
  fails_after(5, ErrorCode::kOverloaded, "this node has 16 requests in flight; try again later");
  EXPECT_TRUE(passes());
  fails_after(5, ErrorCode::kOverloaded, "the round is full");
  EXPECT_FALSE(passes());
}

TEST_F(Availability, AcceptsATimeoutOnlyWithFewerStoredRepliesThanOpenOperations) {
  fails_after(10'000, ErrorCode::kTimeout);
  add_load(12);
  period.lowered.stored_replies = true;
  period.lowered.stored_replies_max = 64;
  EXPECT_FALSE(passes());
  period.lowered.stored_replies_max = 4;
  EXPECT_EQ(limit_behind(request, history, period), "stored replies");
}

TEST_F(Availability, AcceptsTheTimeoutOfAFlushOnlyWithFewStoredReplies) {
  fails_after(10'000, ErrorCode::kUnknown, "its outcome was not known in time");
  request.api = Api::kRedis;
  request.request = "n3> FLUSHDB";
  EXPECT_FALSE(passes());
  period.lowered.stored_replies = true;
  EXPECT_EQ(limit_behind(request, history, period), "stored replies");
  request.request = "n3> DEL a";
  EXPECT_FALSE(passes());
}

TEST_F(Availability, RejectsALostSnapshotWithinTheRetention) {
  fails_after(5, ErrorCode::kInvalid, "this version is not kept any more");
  EXPECT_FALSE(passes());
  request.names_a_version = true;
  EXPECT_TRUE(passes());
  request.names_a_version = false;
  period.retention = Duration::seconds(1);
  EXPECT_TRUE(passes());
}

RunReport run_counters(const char* faults, std::string_view more) {
  RunOptions options{.seed = 3, .faults = faults, .workload = "counters"};
  for (const std::string& pin :
       split_list("time=8s,engine=memory,nodes=3,groups=2,rate=20,older-programs=0,vacancies=0,"
                  "heal-all=on,lulls=off,net.place=rack,raft-pace-percent=100,founding-level=0," +
                  std::string(more)))
    options.pins.emplace_back(split_list(pin, '=')[0], split_list(pin, '=')[1]);
  RunReport report = run_seed(options).value();
  EXPECT_EQ(report.verdict, Verdict::kPass) << report.reason;
  return report;
}

TEST(HealthyPeriod, BeginsLongAfterTheLastFault) {
  const RunReport report = run_counters("crash", "healthy-period=on");
  ASSERT_TRUE(report.healthy);
  EXPECT_GE(report.healthy->from.nanos(), (report.healed_from + Duration::seconds(16)).nanos());
  EXPECT_GT(report.work.at(0).healthy, 20U);
}

TEST(HealthyPeriod, IsTheFirstPhaseOfARunWithoutFaults) {
  const RunReport report = run_counters("off", "replace-clients=off");
  ASSERT_TRUE(report.healthy);
  EXPECT_LE(report.healthy->to.nanos(), report.healed_from.nanos());
  EXPECT_GT(report.work.at(0).healthy, 20U);
}

}  // namespace
}  // namespace kahuna::sim
