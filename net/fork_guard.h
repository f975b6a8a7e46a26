// Lets only one process run a loop that fork() has copied. The copies share the kernel's queue of
// events, their connections and their random seed. So two of them would take each other's replies,
// and their clients would send different writes under the same operation ids.
//
// The loop's thread owns the guard.
//
// 1. The first process that begins a turn after the fork keeps the loop, be it parent or child.
// 2. Any other process aborts at its next turn, before it has sent a byte.
#pragma once

#include <cstdint>
#include <memory>

#include "runtime/error.h"

namespace kahuna::net {

class ForkGuard {
 public:
  // Fails if the system has no memory for a page.
  static Result<std::unique_ptr<ForkGuard>> create();
  ~ForkGuard();
  ForkGuard(const ForkGuard&) = delete;
  ForkGuard& operator=(const ForkGuard&) = delete;

  void begin_turn();

 private:
  explicit ForkGuard(uint64_t* all_turns) : all_turns_(all_turns) {}

  uint64_t* const all_turns_;  // of all copies, in a page that they share
  uint64_t own_turns_ = 0;
};

}  // namespace kahuna::net
