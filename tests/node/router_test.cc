// The retries of a router: with ids that are too old for the partition, and in queues.
#include <gtest/gtest.h>

#include "kahuna/node/client/unknown_outcome.h"
#include "tests/node/txn_node.h"

namespace kahuna::node_test {
namespace {

// The first attempt fails with `first`, and all others with kTooOld.
ErrorCode route_old_id(ErrorCode first, bool is_own) {
  TxnNode node;
  node::Router router(
      node.host(), node.service(), [&](Request&&, const auto& responder, uint64_t id) {
        responder->answer(id, {.error = {std::exchange(first, ErrorCode::kTooOld), "refused"}});
      });
  Request put{.command = {.kind = CommandKind::kSet, .operation = TxnNode::next_id(), .key = "k"}};
  put.own = is_own;
  ErrorCode code = ErrorCode::kClosed;
  router.send(std::move(put), node.host().clock->now() + 1_s,
              [&](const Response& response) { code = response.error.code; });
  node.advance(2_s);
  return code;
}

TEST(Router, AnIdThatItRenewedUntilTheDeadlineAllowsARetry) {
  EXPECT_EQ(route_old_id(ErrorCode::kTooOld, /*is_own=*/false), ErrorCode::kUnavailable);
}

TEST(Router, AnIdOfTheCallerStaysTooOld) {
  EXPECT_EQ(route_old_id(ErrorCode::kTooOld, /*is_own=*/true), ErrorCode::kTooOld);
}

TEST(Router, AnOldIdAfterALostReplyHasAnUnknownOutcome) {
  EXPECT_EQ(route_old_id(ErrorCode::kUnknown, /*is_own=*/false), ErrorCode::kUnknown);
}

// Each attempt gets the next of `errors` shortly before its deadline, and then one succeeds.
struct RouterInQueues : ::testing::Test {
  static constexpr Timestamp kAge{77};
  const Error queued{ErrorCode::kOverloaded, Reason::kQueueTimeout, "queued"};

  void submit(Request&& request, CountedPtr<node::Responder> responder, uint64_t id) {
    const size_t attempt = ages.size();
    ages.push_back(request.age);
    if (attempt == errors.size()) return responder->answer(id, {});
    const Error& error = errors[attempt];
    Clock& clock = *node.host().clock;
    Time at =
        error.code == ErrorCode::kUnknown ? request.deadline.end() : request.deadline.end_of_wait();
    if (error.code == ErrorCode::kTooOld) at = clock.now() + ((at - clock.now()) / 2);
    clock.call_at(at - early,
                  [responder, id, error] { responder->answer(id, {.error = error, .age = kAge}); });
  }
  Error put(std::vector<Error> all, std::shared_ptr<MemoryCharge> charge = nullptr) {
    errors = std::move(all);
    ages.clear();
    Error result(ErrorCode::kClosed);
    router.send(
        {.command = {.kind = CommandKind::kSet, .operation = TxnNode::next_id(), .key = "k"}},
        node.host().clock->now() + 1_s, [&](const Response& response) { result = response.error; },
        std::move(charge));
    node.advance(20_s);
    return result;
  }

  TxnNode node;
  node::Router router{node.host(), node.service(), std::bind_front(&RouterInQueues::submit, this)};
  std::vector<Error> errors;
  std::vector<Timestamp> ages;
  Duration early;  // of each refusal
};

TEST_F(RouterInQueues, AFixedDeadlineEndsWithTheLateRefusal) {
  EXPECT_TRUE(node::is_queue_timeout(put({queued})));
  EXPECT_EQ(ages.size(), 1U);
}

TEST_F(RouterInQueues, TheTimeoutOfACommitsStepIsFinalToo) {
  early = 90_ms;
  EXPECT_TRUE(node::is_queue_timeout(put({queued})));
  early = 600_ms;
  EXPECT_EQ(put({queued}).code, ErrorCode::kOk);
}

TEST_F(RouterInQueues, AWriteComesBackWithItsAgeUntilItsClientLeaves) {
  router.wait_in_queues();
  EXPECT_EQ(put({queued, queued, queued}).code, ErrorCode::kOk);
  EXPECT_EQ(ages, (std::vector{Timestamp(), kAge, kAge, kAge}));
  const auto charge = std::make_shared<MemoryCharge>();
  charge->set_abandoned_check([this] { return ages.size() > 1; });
  EXPECT_TRUE(node::is_queue_timeout(put({queued, queued, queued}, charge)));
  EXPECT_EQ(ages.size(), 2U);
}

TEST_F(RouterInQueues, AnOutageUsesUpTheTimeoutAlsoBetweenQueues) {
  router.wait_in_queues();
  const Error lost(ErrorCode::kUnavailable, "no leader"), unknown(ErrorCode::kUnknown, "expired");
  EXPECT_EQ(put({queued, lost}).code, ErrorCode::kUnavailable);
  const Error last = put({queued, unknown, lost, queued, lost, queued, lost, queued, lost, queued});
  EXPECT_EQ(last.code, ErrorCode::kUnknown);
  EXPECT_EQ(last.reason, Reason::kNone);
}

TEST_F(RouterInQueues, AnIdThatGetsTooOldInEachWaitEndsTheWait) {
  router.wait_in_queues();
  const Error too_old(ErrorCode::kTooOld, "too old");
  EXPECT_EQ(put({queued, too_old, queued}).code, ErrorCode::kOk);
  std::vector<Error> rounds;
  for (int i = 0; i < 10; ++i) rounds.insert(rounds.end(), {too_old, queued});
  EXPECT_EQ(did_it_happen(put(rounds).code), Happened::kNo);
  EXPECT_LT(ages.size(), rounds.size());
}

TEST_F(RouterInQueues, AWriteThatLeavesItsQueueLateStillLearnsItsOutcome) {
  router.wait_in_queues();
  const Error unknown(ErrorCode::kUnknown, "expired");
  EXPECT_EQ(put({queued, unknown}).code, ErrorCode::kOk);
  EXPECT_EQ(put({unknown}).code, ErrorCode::kUnknown);
}

}  // namespace
}  // namespace kahuna::node_test
