// The errors of a router whose request ids are too old for the partition.
#include <gtest/gtest.h>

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

}  // namespace
}  // namespace kahuna::node_test
