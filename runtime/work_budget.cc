#include "runtime/work_budget.h"

#include <utility>

namespace kahuna {

void WorkBudget::wait(Duration done, Callback<void()> task) {
  constexpr Duration kLong = Duration::millis(10);
  queues_[done < kSlice ? 0 : done < kLong ? 1 : 2].push_back(std::move(task));
  ++waiting_;
}

void WorkBudget::run_waiting(Callback<bool()> run_posted) {
  // A task may end without counting, and thousands may end together.
  constexpr Duration kResumeWork = Duration::micros(10);
  for (auto& queue : queues_) {
    slice_end_ = in_turn_ + kSlice;
    while (!queue.empty() && !is_spent()) {
      Callback<void()> task = std::move(queue.front());
      queue.pop_front();
      --waiting_;
      task();
      if (!run_posted()) return;
      count(kResumeWork);
    }
  }
  slice_end_ = in_turn_ + kSlice;
}

}  // namespace kahuna
