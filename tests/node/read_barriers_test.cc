#include "kahuna/node/ordering/read_barriers.h"

#include <gtest/gtest.h>

#include "kahuna/partition/state/kinds.h"

namespace kahuna::node {
namespace {

struct ReadBarrier : ::testing::Test {
  static partition::Command set_of(const std::string& key) { return {.key = key}; }
  Time raise(uint64_t number, uint64_t last, Time now) {
    return *barriers.raise(
        {1, number}, {{partition::position_of("key"), {}}, partition::positions_of_space("b")},
        Index(last), now);
  }
  bool lower(uint64_t number, uint64_t applied) {
    return barriers.lower({1, number}, Index(applied), start);
  }

  const Time start = Time::from_nanos(1'000);
  ReadBarriers barriers;
};

TEST_F(ReadBarrier, SurvivesOtherKeysAndResolutions) {
  raise(1, 5, start);
  barriers.proposed({.kind = partition::kResolve, .key = "key"});
  barriers.proposed(set_of("other"));
  EXPECT_TRUE(lower(1, 5));
  barriers.expire(start);
  EXPECT_TRUE(barriers.empty());
}

TEST_F(ReadBarrier, IsLostToAWriteThatPassesAndToTheLeadersOwnCommands) {
  for (const partition::Command& command : {set_of("b/k"), {.kind = partition::kExpire}}) {
    raise(1, 5, start);
    barriers.proposed(command);
    EXPECT_FALSE(lower(1, 5));
  }
}

TEST_F(ReadBarrier, ALateCopyOfItsRaiseDoesNotHideAWrite) {
  raise(1, 5, start);
  barriers.proposed(set_of("key"));
  raise(1, 6, start);
  EXPECT_FALSE(lower(1, 5));
}

TEST_F(ReadBarrier, LaterOnesDoNotProlongTheWaitOfAWrite) {
  raise(1, 5, start);
  barriers.delay(start);
  const Time end = start + ReadBarriers::kLasts;
  EXPECT_EQ(raise(2, 5, end - Duration::millis(1)), end);
  barriers.expire(end);
  EXPECT_TRUE(barriers.empty());
  EXPECT_EQ(raise(3, 6, end), end + ReadBarriers::kLasts);
}

}  // namespace
}  // namespace kahuna::node
