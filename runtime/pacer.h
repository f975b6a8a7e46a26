// Counts the work of one computation in a fiber, and suspends it as its loop's WorkBudget demands.
#pragma once

#include "runtime/fiber.h"

namespace kahuna {

class Pacer {
 public:
  explicit Pacer(Suspend s) : s_(s) {}

  // May suspend. Call it before work that cannot be divided, so that a slice begins only one piece.
  void spend(Duration work) {
    done_ += work;
    if (done_ - counted_ >= WorkBudget::kQuantum) wait_and_count();
  }
  Duration done() const { return done_; }

 private:
  void wait_and_count();

  Suspend s_;
  Duration done_, counted_;
};

}  // namespace kahuna
