// A write that waits for no lock is applied, its answer is lost, and a transaction locks its key
// before the retry. The lock must not make the node say that nothing was changed.
#include <gtest/gtest.h>

#include <utility>

#include "schemas/scripts_generated.h"
#include "schemas/tables.h"
#include "tests/node/txn_node.h"

namespace kahuna::node_test {
namespace {

class LockedRetry : public testing::Test {
 protected:
  void lock_for_a_second() {
    Request request;
    request.command = {.kind = partition::kTxnLock, .operation = TxnNode::next_id(), .key = key};
    request.command.body = make_body([&](auto& builder) {
      const auto from = bytes_in(builder, partition::position_of(key));
      return txn::CreateLock(builder, /*session=*/7, /*age=*/1, from, 0, /*exclusive=*/true,
                             /*firm=*/true, /*lasts_ms=*/1'000);
    });
    request.timeout = 5_s;
    node.ask(std::move(request));
  }
  Request put() const {
    return {.command = {.kind = CommandKind::kSet, .operation = id, .key = key, .value = "x"},
            .age = node::kNoWait};
  }
  Request script(std::string_view text) const {
    Request request{.command = {.kind = node::kScriptRequest, .operation = id}};
    request.command.body = make_body([&](auto& builder) {
      const auto name = bytes_in(builder, "@key"), value = bytes_in(builder, key);
      const std::vector parameters{scripts::CreateParameter(builder, name, value)};
      const auto its_text = bytes_in(builder, text);
      return scripts::CreateRun(builder, its_text, 0, builder.CreateVector(parameters),
                                /*only_compiles=*/false, /*no_wait=*/true, /*may_extend=*/false,
                                /*extra_ms=*/0, /*reports_loss=*/true);
    });
    return request;
  }
  Response route(Request request, Duration timeout) {
    Response answer{.error = {ErrorCode::kClosed, "no answer"}};
    router.send(std::move(request), node.host().clock->now() + timeout,
                [&](Response&& response) { answer = std::move(response); });
    node.advance(10_s);
    return answer;
  }
  Response put_and_lose_the_answer(Duration timeout) {
    node.on_command = [this](const partition::Command& command) {
      node.on_command = {};
      node.apply(command);
      lock_for_a_second();
      return false;
    };
    return route(put(), timeout);
  }

  TxnNode node;
  node::Router router{node.host(), node.service()};
  const std::string key = node.key_in(1);
  const OperationId id = TxnNode::next_id();
};

TEST_F(LockedRetry, AFirstAttemptIsRefusedAtOnce) {
  lock_for_a_second();
  node.settle();
  EXPECT_EQ(route(put(), 5_s).body, "locked");
}

TEST_F(LockedRetry, FindsItsFirstAttemptWhenTheLockHasEnded) {
  const Response response = put_and_lose_the_answer(5_s);
  EXPECT_EQ(response.answer, Answer::kDone);
  EXPECT_TRUE(response.replayed);
}

TEST_F(LockedRetry, IsUnknownWhileTheLockLasts) {
  EXPECT_EQ(put_and_lose_the_answer(500_ms).error.code, ErrorCode::kUnknown);
}

class LockedScriptRetry : public LockedRetry, public testing::WithParamInterface<const char*> {};

TEST_P(LockedScriptRetry, FindsItsFirstRun) {
  const Response first = route(script(GetParam()), 5_s);
  lock_for_a_second();
  node.settle();
  Request request = script(GetParam());
  request.again = true;
  const Response second = route(std::move(request), 5_s);
  const auto ran = Body<scripts::Ran>::read(second.body);
  ASSERT_TRUE(first.ok() && ran);
  EXPECT_FALSE((*ran)->conflict());
  EXPECT_EQ(node.value(key), "x");
}

INSTANTIATE_TEST_SUITE_P(
    InEachWay, LockedScriptRetry,
    testing::Values("SET @key 'x'", "let old = GET @key SET @key to_string(old) + 'x'",
                    "let old = GET @key sleep 1 SET @key to_string(old) + 'x'"));

}  // namespace
}  // namespace kahuna::node_test
