// A turn over several partitions meets the explicit lock of a younger transaction.
#include <gtest/gtest.h>

#include <utility>

#include "schemas/tables.h"
#include "tests/node/txn_node.h"

namespace kahuna::node_test {
namespace {

class TurnParts : public testing::Test {
 protected:
  void SetUp() override {
    Request request;
    request.command = {.kind = partition::kTxnLock, .operation = TxnNode::next_id(), .key = key_};
    request.command.body = make_body([&](auto& builder) {
      const auto from = bytes_in(builder, partition::position_of(key_));
      return txn::CreateLock(builder, /*session=*/7, /*age=*/20, from, 0, /*exclusive=*/true);
    });
    ASSERT_TRUE(is_granted_at_once(std::move(request)));
  }
  Request part_of_turn(bool has_locks) const {
    const std::string body = make_body([&](auto& builder) {
      const auto from = bytes_in(builder, partition::position_of(key_));
      const auto list =
          builder.CreateVector(std::vector{txn::CreateClaim(builder, from, 0, /*exclusive=*/true)});
      txn::ClaimsBuilder claims(builder);
      claims.add_age(10);
      claims.add_claims(list);
      claims.add_has_locks(has_locks);
      claims.add_is_turn(true);
      return claims.Finish();
    });
    Request request = node::txn_request(partition::kTxnAcquire, {}, {}, body);
    request.partition = PartitionId(2);
    return request;
  }
  bool is_granted_at_once(Request request) {
    request.timeout = 5_s;
    const TxnNode::Told response = node_.ask(std::move(request));
    node_.advance(10_ms);
    return response->value_or(Response{.answer = Answer::kNotSet}).answer == Answer::kDone;
  }

  TxnNode node_;
  const std::string key_ = node_.key_in(2);
};

TEST_F(TurnParts, TheFirstPartWaits) {
  EXPECT_FALSE(is_granted_at_once(part_of_turn(/*has_locks=*/false)));
}

// The holder of the lock may be waiting for an earlier part.
TEST_F(TurnParts, ALaterPartTakesTheLock) {
  EXPECT_TRUE(is_granted_at_once(part_of_turn(/*has_locks=*/true)));
}

}  // namespace
}  // namespace kahuna::node_test
