// Node-local locks on keys, granted in order of arrival. Transactions of this node that read the
// same keys queue here, because otherwise one of them would have to retry.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "kahuna/gateway/redis/txn_database.h"
#include "runtime/sync.h"

namespace kahuna::gateway::redis {

class KeyLocks {
  using Mutexes = std::map<std::string, Mutex, std::less<>>;

 public:
  // Holds the locks that it has taken until it is destroyed.
  class Guard {
   public:
    explicit Guard(KeyLocks& key_locks) : mutexes_(key_locks.mutexes_) {}
    ~Guard();
    Guard(const Guard&) = delete;
    Guard& operator=(const Guard&) = delete;

    // Locks one key after the other. False: the deadline came first.
    bool take(Suspend s, const TxnDatabase::Names& keys, Time until);

   private:
    Mutexes& mutexes_;
    std::vector<Mutexes::iterator> held_;
  };

 private:
  Mutexes mutexes_;  // only locked ones
};

}  // namespace kahuna::gateway::redis
