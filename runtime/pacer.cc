#include "runtime/pacer.h"

#include <utility>

#include "runtime/probe.h"

namespace kahuna {

void Pacer::wait_and_count() {
  WorkBudget& budget = s_.fibers().scheduler().budget;
  if (budget.is_spent()) {
    SOMETIMES(long_work_yields);
    await<bool>(s_, [&](auto resume) {
      budget.wait(done_, [resume = std::move(resume)]() mutable { resume(true); });
    });
  }
  budget.count(done_ - std::exchange(counted_, done_));
}

}  // namespace kahuna
