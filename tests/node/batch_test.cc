// A batch without a runner. Its router refuses the requests for some keys.
#include <gtest/gtest.h>

#include "runtime/reason.h"
#include "tests/node/test_unit.h"
#include "tests/node/txn_node.h"

namespace kahuna::node_test {
namespace {

struct BatchTest : ::testing::Test, node::BatchExits {
  void put_back(node::TxnUnits left) override { returned += left.size(); }
  void run_alone(std::shared_ptr<node::TxnUnit> /*unit*/) override { ++separated; }
  void await_leaders(node::TxnUnits /*units*/) override { ADD_FAILURE(); }

  TestUnit& add(const std::string& key, Duration timeout = 5_s) {
    const auto unit = std::make_shared<TestUnit>(key, node.host().clock->now() + timeout);
    unit->age = Timestamp(100 + units.size());
    units.push_back(unit);
    return *unit;
  }
  void start(node::Batch::Kind kind = node::Batch::Kind::kQueued) {
    node.fibers().spawn("batch", [this, kind](Suspend s) {
      node::Batch(s, world, *this, units[0]->written[0], units, kind).run();
    });
  }
  void submit(Request&& request, CountedPtr<node::Responder> responder, uint64_t id) {
    Clock& clock = *node.host().clock;
    if (request.command.key == "lost")
      return responder->answer(id, {.error = {ErrorCode::kUnavailable, "no leader"}});
    if (request.command.key != "held") return node.service().ask(std::move(request), responder, id);
    clock.call_at(request.deadline.end_of_wait(), [responder, id] {
      responder->answer(id, {.error = {ErrorCode::kOverloaded, Reason::kQueueTimeout, "queued"}});
    });
  }

  TxnNode node;
  node::Router router{node.host(), node.service(), std::bind_front(&BatchTest::submit, this)};
  node::OperationIds ids{9};
  node::ContendedKeys contended{1};
  node::PartitionHealth health;
  const node::BatchWorld world{node.host(), node.service(), router, ids, contended, health};
  node::TxnUnits units;
  size_t returned = 0, separated = 0;
};

TEST_F(BatchTest, CommitsTheUnitsThatHaveRunWhenItsTimeIsSpent) {
  const TestUnit& first = add("a");
  for (const char* key : {"b", "c", "d", "e"}) add(key).takes = 120_ms;
  start();
  node.advance(1_s);
  EXPECT_EQ(first.outcome, "one of 3");
  EXPECT_EQ(returned, 2U);
  EXPECT_EQ(node.value("d"), "(none)");
}

TEST_F(BatchTest, ARefusalForSizeOrMemoryReachesOnlyItsUnit) {
  const TestUnit& before = add("a");
  TestUnit &large = add("b"), &greedy = add("c");
  const TestUnit& after = add("d");
  large.refusal = Error(ErrorCode::kTooLarge, "too large");
  greedy.refusal = Error(ErrorCode::kOverloaded, Reason::kNoMemory, "no memory");
  start();
  node.advance(1_s);
  EXPECT_EQ(large.outcome, "too large");
  EXPECT_EQ(greedy.outcome, "no memory");
  EXPECT_EQ(before.outcome, "one of 1");
  EXPECT_EQ(after.outcome, "one of 1");
}

TEST_F(BatchTest, ItsUnitsSoonContinueApartWhenAPartitionIsLost) {
  const TestUnit& other = add("a");
  add("lost");
  start();
  node.advance(node::Batch::kOutageMax + 100_ms);
  EXPECT_EQ(separated, 2U);
  EXPECT_EQ(other.outcome, "");
}

TEST_F(BatchTest, UnitsThatAwaitALeaderGetTheClustersErrorAtTheirOwnDeadlines) {
  TestUnit &early = add("lost", 1_s), &late = add("lost", 2_s);
  late.waits_until = early.deadline;
  start(node::Batch::Kind::kAwaitsLeaders);
  node.advance(1100_ms);
  EXPECT_EQ(early.outcome, "no leader");
  EXPECT_EQ(late.outcome, "");
  node.advance(1_s);
  EXPECT_EQ(late.outcome, "no leader");
}

TEST_F(BatchTest, AQueueTimeoutEndsOnlyTheUnitWithTheFirstDeadline) {
  const TestUnit &other = add("a"), &waiting = add("held", 1_s);
  start();
  node.advance(950_ms);
  EXPECT_EQ(waiting.outcome, "queued");
  EXPECT_EQ(other.outcome, "one of 1");
}

TEST_F(BatchTest, AUnitThatWaitsLongerOutlastsQueueTimeouts) {
  TestUnit& unit = add("held", 1_s);
  unit.extension = 1_s;
  start();
  node.advance(10_s);
  EXPECT_EQ(unit.outcome, "");
  unit.extension = {};
  node.advance(1_s);
  EXPECT_EQ(unit.outcome, "queued");
}

TEST_F(BatchTest, NoUnitIsCommittedAfterItsDeadline) {
  const TestUnit& hurried = add("a", 50_ms);
  TestUnit& slow = add("b");
  slow.takes = 100_ms;
  start();
  node.advance(1_s);
  EXPECT_EQ(hurried.outcome, "timed out");
  EXPECT_EQ(slow.outcome, "one of 1");
  EXPECT_EQ(node.value("a"), "(none)");
}

}  // namespace
}  // namespace kahuna::node_test
