// Shares a loop between long computations and all other work. Each Scheduler has one.
//
// Work is an estimate of processor time. No clock measures it, so simulated runs repeat.
//
//   WRK1 a turn has one slice for its inputs, one for each queue of waiting tasks, and one for its
//        deferred tasks. A task that finds the slice spent waits;
//   WRK2 tasks queue by the work that they have done, so long tasks do not delay short ones. Every
//        queue advances in every turn.
#pragma once

#include <array>
#include <list>

#include "runtime/callback.h"
#include "runtime/time.h"

namespace kahuna {

class WorkBudget {
 public:
  static constexpr Duration kSlice = Duration::micros(500);
  // A task checks the budget once in so much work. A shorter task never waits.
  static constexpr Duration kQuantum = Duration::micros(50);

  void count(Duration work) { in_turn_ += work; }
  // Always false on a host that does not call begin_turn().
  bool is_spent() const { return in_turn_ >= slice_end_; }
  // Work that cannot wait, and has a slower way that can, takes that way once this holds.
  bool is_overdrawn() const { return in_turn_ - Duration::millis(10) >= slice_end_; }
  Duration in_turn() const { return in_turn_; }
  // Runs `task` in a later slice. `done` is its work so far.
  void wait(Duration done, Callback<void()> task);

  // --- For the host ---
  void begin_turn() {
    in_turn_ = {};
    slice_end_ = kSlice;
  }
  // The host must not sleep while this holds.
  bool has_waiting() const { return waiting_ > 0; }
  // Between the posted and the deferred tasks. `run_posted` lets a woken fiber run, and returns
  // false if the host has ended.
  void run_waiting(Callback<bool()> run_posted);

 private:
  Duration in_turn_, slice_end_ = Duration::nanos(INT64_MAX);
  size_t waiting_ = 0;
  std::array<std::list<Callback<void()>>, 3> queues_;
};

}  // namespace kahuna
