// The runner's queues, and plans that compare before they write.
#include <gtest/gtest.h>

#include "schemas/body.h"
#include "tests/node/test_unit.h"
#include "tests/node/txn_node.h"

namespace kahuna::node_test {
namespace {

struct RunnerTest : ::testing::Test {
  std::shared_ptr<TestUnit> make(const std::string& key, Duration takes = {}) {
    const auto unit = std::make_shared<TestUnit>(key, node.host().clock->now() + 10_s);
    unit->takes = takes;
    return unit;
  }
  std::shared_ptr<TestUnit> enqueue(std::shared_ptr<TestUnit> unit) {
    node.service().runner().enqueue(node::Runner::Type::kRedis, "anchor", unit);
    return unit;
  }
  // A plan over two partitions, which expects that value in the first one.
  TxnNode::Told swap(const std::string& expected) {
    using What = partition::Step::What;
    return node.commit(
        TxnNode::next_id(), compared,
        {.conditions = {{.key = compared, .value = expected}},
         .then = {{What::kPut, compared, "new"}, {What::kPut, node.key_in(2), "1"}}});
  }

  TxnNode node;
  const std::string compared = node.key_in(1);
};

TEST_F(RunnerTest, SlowUnitsAllCommitInSeveralBatches) {
  std::vector<std::shared_ptr<TestUnit>> units;
  for (int i = 0; i < 256; ++i) units.push_back(enqueue(make("k" + std::to_string(i), 20_ms)));
  node.advance(6_s);
  for (const auto& unit : units) ASSERT_TRUE(unit->outcome.starts_with("one of")) << unit->outcome;
  EXPECT_EQ(units[0]->outcome, "one of 10");
  EXPECT_EQ(node.service().runner().queues(), 0U);
}

TEST_F(RunnerTest, AUnitThatTimesOutInTheQueueComesBackAheadOfLaterOnes) {
  enqueue(make("a", 250_ms));
  const auto first = make("b");
  first->waits_until = node.host().clock->now() + 100_ms;
  node.settle();
  enqueue(first);
  const auto later = enqueue(make("c", 250_ms));
  node.advance(110_ms);
  EXPECT_EQ(first->outcome, "timed out");
  const auto again = make("b", 210_ms);
  again->age = first->age;
  enqueue(again);
  node.advance(400_ms);
  EXPECT_EQ(again->outcome, "one of 1");
  EXPECT_EQ(later->outcome, "");
  node.advance(1_s);
}

TEST_F(RunnerTest, AUnitThatHasLeftABatchRunsAloneWhenItComesBack) {
  const auto stranger = enqueue(make("a"));
  stranger->refusal = Error(ErrorCode::kUnavailable, "no leader");
  const auto other = enqueue(make("b"));
  node.advance(10_ms);
  EXPECT_EQ(stranger->outcome, "no leader");
  EXPECT_EQ(other->outcome, "one of 1");
  const auto again = make("a");
  again->age = stranger->age;
  enqueue(again);
  const auto pair = std::pair(enqueue(make("c")), enqueue(make("d")));
  node.advance(10_ms);
  EXPECT_EQ(again->outcome, "one of 1");
  EXPECT_EQ(pair.first->outcome, "one of 2");
}

TEST_F(RunnerTest, TheFirstAttemptOfACompareAndSwapCanPassATurn) {
  node.write_now(compared, "old", /*ephemeral=*/false);
  node.service().runner().note_contended(compared);
  size_t prepares = 0;
  node.on_command = [&](const partition::Command& command) {
    if (command.kind != partition::kPrepare) return true;
    ++prepares;
    EXPECT_FALSE((*Body<txn::Prepare>::read(command.body))->restarts());
    return true;
  };
  swap("old");
  node.advance(1_s);
  EXPECT_EQ(node.value(compared), "new");
  EXPECT_EQ(prepares, 2U);
}

}  // namespace
}  // namespace kahuna::node_test
