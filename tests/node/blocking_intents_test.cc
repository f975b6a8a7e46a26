// A request that meets abandoned intents still completes.
#include "kahuna/node/transactions/blocking_intents.h"

#include <gtest/gtest.h>

#include "tests/node/txn_node.h"

namespace kahuna::node {
namespace {

using namespace literals;
using node_test::TxnNode;

class BlockingIntentsTest : public testing::Test {
 protected:
  BlockingIntentsTest() {
    node_.put(anchor_, "old");
    node_.put(other_, "old");
    node_.settle();
    age_ = node_.now();
    id_.client = node_.coordinator().client();
    id_.sequence += 1'000'000;  // beyond its real runs
    prepare(anchor_, {anchor_, other_});
    prepare(other_, {});
  }
  // By a coordinator that makes no progress.
  void prepare(const std::string& key, const std::vector<std::string>& all_keys) {
    const partition::Reply reply = node_.apply(
        partition::prepare_command(id_, {anchor_, {{key, "new", node_.now()}}, all_keys, age_}));
    ASSERT_EQ(reply.outcome, partition::Outcome::kDone);
  }
  void decide(Timestamp commit) { node_.apply(partition::decide_command(id_, anchor_, commit)); }
  std::string left(const std::string& key) {
    const partition::Intent* intent =
        node_.state_of(key).transactions().find(partition::position_of(key));
    return intent ? partition::encode_intent_owner(partition::position_of(key), *intent) : "";
  }

  TxnNode node_;
  const std::string anchor_ = node_.key_in(1), other_ = node_.key_in(2);
  OperationId id_ = TxnNode::next_id();
  Timestamp age_;
};

TEST_F(BlockingIntentsTest, AnUndecidedTransactionIsAbortedAfterAWhile) {
  const auto read = node_.get(other_);
  const auto written = node_.put(anchor_, "mine");
  node_.advance(BlockingIntents::kAbortAfter - 100_ms);
  EXPECT_FALSE(*read);
  EXPECT_FALSE(*written);
  node_.advance(1_s);
  ASSERT_TRUE(*read && *written);
  EXPECT_EQ((*read)->value, "old");
  EXPECT_TRUE((*written)->ok());
  decide(node_.now());
  EXPECT_EQ(node_.value(other_), "old") << "its coordinator comes too late";
  EXPECT_EQ(node_.value(anchor_), "mine");
}

TEST_F(BlockingIntentsTest, TheTransactionOfAFormerLeaderIsAbortedAtOnce) {
  decide(Timestamp());
  id_ = TxnNode::next_id();
  prepare(anchor_, {anchor_});
  ASSERT_NE(left(anchor_), "");
  const auto read = node_.get(anchor_);
  node_.advance(100_ms);
  ASSERT_TRUE(*read);
  EXPECT_EQ((*read)->value, "old");
}

TEST_F(BlockingIntentsTest, AnOlderTransactionDoesNotWait) {
  const Timestamp older(age_.value() - 2), younger(age_.value() + 2);
  const auto waits = node_.get(other_, kLatest, younger);
  node_.advance(100_ms);
  EXPECT_FALSE(*waits);
  const auto read = node_.get(anchor_, kLatest, older);
  node_.advance(100_ms);
  ASSERT_TRUE(*read);
  EXPECT_EQ((*read)->value, "old");
  EXPECT_TRUE(*waits) << "and it waits for nothing any more";
}

TEST_F(BlockingIntentsTest, ACommittedTransactionIsVisibleBeforeItIsResolved) {
  const Timestamp before = node_.now(), commit = node_.now();
  decide(commit);
  ASSERT_NE(left(other_), "");
  const auto earlier = node_.get(other_, before), later = node_.get(other_, commit);
  node_.advance(100_ms);
  ASSERT_TRUE(*earlier && *later);
  EXPECT_EQ((*earlier)->value, "old");
  EXPECT_EQ((*later)->value, "new");
  EXPECT_EQ(left(other_), "");
}

TEST_F(BlockingIntentsTest, IntentsOfAnUndecidedTransactionAreRemoved) {
  node_.coordinator().recover(left(other_));
  node_.advance(100_ms);
  EXPECT_EQ(left(anchor_) + left(other_), "");
  const auto* record = node_.state_of(anchor_).transactions().record(partition::name_of(id_));
  ASSERT_TRUE(record);
  node_.coordinator().recover(
      partition::encode_intent_owner({}, {.id = id_, .anchor = anchor_, .age = record->age}));
  node_.advance(100_ms);
  EXPECT_TRUE(node_.is_tidy());
  EXPECT_EQ(node_.value(other_), "old");
}

TEST_F(BlockingIntentsTest, IntentsOfACommittedTransactionAreResolvedAndForgotten) {
  decide(node_.now());
  node_.coordinator().recover(
      partition::encode_intent_owner({}, {.id = id_, .anchor = anchor_, .age = age_}));
  node_.advance(100_ms);
  EXPECT_TRUE(node_.is_tidy());
  EXPECT_EQ(node_.value(other_), "new");
}

}  // namespace
}  // namespace kahuna::node
