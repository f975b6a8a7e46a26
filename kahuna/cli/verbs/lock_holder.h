// Takes a lock, and holds it for as long as any process of a program runs.
#pragma once

#include <string>
#include <vector>

#include "kahuna/cli/calls/connect.h"
#include "kahuna/cli/calls/world.h"
#include "kahuna/client/locks.h"

namespace kahuna::cli {

struct LockPlan {
  std::string name;
  client::LockOptions options;
  std::vector<std::string> command;  // empty: print owner and token, and leave the lock held
  bool releases_on_exit = false;     // processes that the program leaves behind do not count
};

// Returns the exit status: that of the program, but never 0 after a loss of the lock.
int hold_lock(World& world, const ConnectOptions& connect, LockPlan plan);

}  // namespace kahuna::cli
