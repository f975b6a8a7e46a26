#include "runtime/pacer.h"

#include <gtest/gtest.h>

#include "tests/runtime/manual_loop.h"

namespace kahuna {
namespace {

class PacedLoop : public ::testing::Test {
 protected:
  void compute(int quanta) {
    fibers.spawn("computation", [this, quanta](Suspend s) {
      Pacer pacer(s);
      for (int i = 0; i < quanta; ++i) pacer.spend(WorkBudget::kQuantum);
      ++ended;
    });
  }
  Duration run_turn() {
    loop.budget.begin_turn();
    loop.settle();
    loop.budget.run_waiting([this] {
      loop.settle();
      return true;
    });
    return loop.budget.in_turn();
  }

  ManualLoop loop;
  Fibers fibers{loop, loop};
  int ended = 0;
};

TEST_F(PacedLoop, BoundsATurnForAnyNumberOfTasks) {
  for (int i = 0; i < 100; ++i) compute(300);
  do {
    ASSERT_LE(run_turn().micros(), 5 * WorkBudget::kSlice.micros());
  } while (loop.budget.has_waiting());
  EXPECT_EQ(ended, 100);
}

TEST_F(PacedLoop, LetsAShortTaskOvertakeLongOnes) {
  for (int i = 0; i < 20; ++i) compute(100'000);
  for (int i = 0; i < 1000; ++i) run_turn();
  compute(50);
  for (int i = 0; i < 5; ++i) run_turn();
  EXPECT_EQ(ended, 1);
}

}  // namespace
}  // namespace kahuna
