#include "kahuna/node/transactions/runner/unit_queue.h"

#include <gtest/gtest.h>

#include "tests/node/test_unit.h"

namespace kahuna::node_test {
namespace {

constexpr Time kSoon = Time::from_nanos(100), kLate = Time::from_nanos(200);

std::vector<uint64_t> ages_of(const node::TxnUnits& units) {
  std::vector<uint64_t> ages;
  for (const auto& unit : units) ages.push_back(unit->age.value());
  return ages;
}

struct UnitQueueTest : ::testing::Test {
  TestUnit& add(uint64_t age, Time deadline = kLate) {
    const auto unit = std::make_shared<TestUnit>("k", deadline);
    unit->age = Timestamp(age);
    queue.add(unit);
    return *unit;
  }

  node::UnitQueue queue;
};

TEST_F(UnitQueueTest, AUnitThatComesBackKeepsItsPlace) {
  for (const uint64_t age : {20, 40, 30, 10}) add(age);
  EXPECT_EQ(ages_of(queue.take_batch()), (std::vector<uint64_t>{10, 20, 30, 40}));
  EXPECT_TRUE(queue.empty());
}

TEST_F(UnitQueueTest, ABatchEndsAtItsLimitsAndBeforeARepeatedReceipt) {
  for (size_t i = 0; i <= node::UnitQueue::kBatchUnitsMax; ++i) add(10);
  add(20).bytes = node::UnitQueue::kBatchBytesMax;
  for (const uint64_t age : {30, 40}) add(age).receipt = {.client = 1, .sequence = 1};
  EXPECT_EQ(queue.take_batch().size(), node::UnitQueue::kBatchUnitsMax);
  EXPECT_EQ(ages_of(queue.take_batch()), (std::vector<uint64_t>{10, 20}));
  EXPECT_EQ(ages_of(queue.take_batch()), std::vector<uint64_t>{30});
}

TEST_F(UnitQueueTest, DueUnitsLeaveFromAnyPlaceUnlessTheyWaitLonger) {
  add(10);
  add(20, kSoon);
  add(30, kSoon).extension = Duration::nanos(50);
  add(40);
  EXPECT_EQ(queue.next_due(), kSoon);
  EXPECT_EQ(ages_of(queue.take_due(kSoon)), std::vector<uint64_t>{20});
  EXPECT_EQ(queue.next_due(), Time::from_nanos(150));
  EXPECT_EQ(ages_of(queue.take_batch()), (std::vector<uint64_t>{10, 30, 40}));
}

}  // namespace
}  // namespace kahuna::node_test
