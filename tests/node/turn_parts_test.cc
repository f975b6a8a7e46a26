// A turn over several partitions meets the explicit lock of a transaction.
#include <gtest/gtest.h>

#include <utility>

#include "schemas/tables.h"
#include "tests/node/txn_node.h"

namespace kahuna::node_test {
namespace {

Request explicit_lock(const std::string& key, Duration lasts) {
  Request request;
  request.command = {.kind = partition::kTxnLock, .operation = TxnNode::next_id(), .key = key};
  request.command.body = make_body([&](auto& builder) {
    const auto from = bytes_in(builder, partition::position_of(key));
    txn::LockBuilder lock(builder);
    lock.add_session(7);
    lock.add_age(20);
    lock.add_from(from);
    lock.add_exclusive(true);
    lock.add_lasts_ms(static_cast<uint64_t>(lasts.millis()));
    return lock.Finish();
  });
  return request;
}

class TurnParts : public testing::Test {
 protected:
  void SetUp() override { ASSERT_TRUE(is_granted_at_once(explicit_lock(key_, 15_s))); }
  Request part_of_turn(uint64_t age) const {
    const std::string body = make_body([&](auto& builder) {
      const auto from = bytes_in(builder, partition::position_of(key_));
      const auto list =
          builder.CreateVector(std::vector{txn::CreateClaim(builder, from, 0, /*exclusive=*/true)});
      txn::ClaimsBuilder claims(builder);
      claims.add_age(age);
      claims.add_claims(list);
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

TEST_F(TurnParts, AYoungerPartWaits) {
  EXPECT_FALSE(is_granted_at_once(part_of_turn(/*age=*/30)));
}

// The holder of the lock may be waiting for an earlier part.
TEST_F(TurnParts, AnOlderPartPassesTheLock) {
  EXPECT_TRUE(is_granted_at_once(part_of_turn(/*age=*/10)));
}

// A conditional write of two keys has failed, and an older transaction holds the second key.
class WideTurn : public testing::Test {
 protected:
  static constexpr uint64_t kClient = 99;

  void read_in_turn(Duration second_is_held) {
    node_.ask(explicit_lock(second_, second_is_held));
    Request lost;
    lost.command = {.kind = partition::kTxnClaim, .key = first_};
    lost.command.body = make_body([&](auto& builder) {
      std::vector<flatbuffers::Offset<txn::Claim>> keys;
      for (const std::string& key : {first_, second_}) {
        const auto from = bytes_in(builder, partition::position_of(key));
        keys.push_back(txn::CreateClaim(builder, from, 0, /*exclusive=*/true));
      }
      const auto list = builder.CreateVector(keys);
      txn::ClaimsBuilder claims(builder);
      claims.add_age(30);
      claims.add_claims(list);
      claims.add_has_lost(true);
      claims.add_client(kClient);
      return claims.Finish();
    });
    node_.ask(std::move(lost));
    node_.advance(1_ms);
    Request read;
    read.command = {.kind = CommandKind::kGet, .operation = {.sequence = kClient}, .key = first_};
    read_ = node_.ask(std::move(read));
    node_.advance(1_ms);
  }

  TxnNode node_;
  const std::string first_ = node_.key_in(1), second_ = node_.key_in(2);
  TxnNode::Told read_;
};

TEST_F(WideTurn, KeepsItsFirstKeyUntilItsClientHasHadBoth) {
  read_in_turn(/*second_is_held=*/100_ms);
  const TxnNode::Told put = node_.put(first_, "another client's");
  node_.advance(90_ms);
  EXPECT_FALSE(read_->has_value());
  node_.advance(12_ms);
  EXPECT_TRUE(read_->has_value());
  EXPECT_FALSE(put->has_value());
  node_.advance(node::Speculation::kLastsMin);
  EXPECT_TRUE(put->has_value());
}

// Its client would otherwise hold the second key, and queue for the first one again.
TEST_F(WideTurn, GivesUpBeforeItsFirstPartExpires) {
  read_in_turn(/*second_is_held=*/15_s);
  node_.advance(node::kShortLock - 20_ms);
  EXPECT_TRUE(read_->has_value());
}

}  // namespace
}  // namespace kahuna::node_test
