// The checker of waits, with waits that it must reject.
#include "sim/cluster/observers/wait_checker.h"

#include <gtest/gtest.h>

namespace kahuna::sim {
namespace {

using namespace literals;

node::TransactionWait waits_for(uint64_t waiter, uint64_t holder) {
  return {Timestamp(waiter), Timestamp(holder)};
}

// The waits begin at second 10.
bool is_rejected(const std::vector<node::TransactionWait>& waits, Duration length,
                 Duration healthy_from = 0_s) {
  WaitChecker checker;
  for (Duration since; since <= length; since += WaitChecker::kInterval)
    checker.observe(Time() + 10_s + since, waits);
  checker.observe(Time() + 20_s, {});
  return checker.check({.from = Time() + healthy_from, .to = Time() + 20_s, .commit = 10_ms})
      .has_value();
}

TEST(WaitChecker, AnOlderTransactionWaitsOnlyForTheGraceAndADecision) {
  EXPECT_FALSE(is_rejected({waits_for(1, 2)}, 280_ms));
  EXPECT_TRUE(is_rejected({waits_for(1, 2)}, 300_ms));
  EXPECT_FALSE(is_rejected({waits_for(2, 1)}, 5_s));
}

TEST(WaitChecker, OnlyTheHealthyPeriodCounts) {
  EXPECT_FALSE(is_rejected({waits_for(1, 2)}, 5_s, /*healthy_from=*/14'900_ms));
  EXPECT_TRUE(is_rejected({waits_for(1, 2)}, 5_s, /*healthy_from=*/14_s));
}

}  // namespace
}  // namespace kahuna::sim
