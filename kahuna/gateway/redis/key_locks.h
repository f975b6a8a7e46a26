// Transactions of this node that read the same keys take turns, in the order in which they came: otherwise one of them
// would have to begin anew.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "kahuna/gateway/redis/txn_database.h"
#include "runtime/sync.h"

namespace kahuna::gateway::redis {

class Turns {
  using Mutexes = std::map<std::string, Mutex, std::less<>>;

 public:
  // Holds the locks that it has taken until it is destroyed.
  class Turn {
   public:
    explicit Turn(Turns& turns) : mutexes_(turns.mutexes_) {}
    ~Turn();
    Turn(const Turn&) = delete;
    Turn& operator=(const Turn&) = delete;

    // Locks one key after the other. False: the deadline came first.
    bool take(Suspend s, const Pages::Names& keys, Time until);

   private:
    Mutexes& mutexes_;
    std::vector<Mutexes::iterator> held_;
  };

 private:
  Mutexes mutexes_;  // only locked ones
};

}  // namespace kahuna::gateway::redis
