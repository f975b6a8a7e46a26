#include "kahuna/gateway/redis/key_locks.h"

#include "runtime/probe.h"

namespace kahuna::gateway::redis {

// All transactions lock their keys in the same order, so they cannot deadlock.
bool KeyLocks::Guard::take(Suspend s, const TxnDatabase::Names& keys, Time until) {
  for (const std::string& key : keys) {
    const auto entry = mutexes_.try_emplace(key).first;
    if (entry->second.locked()) SOMETIMES(redis_transaction_waits_for_its_turn);
    if (!entry->second.lock_until(s, until)) return false;
    held_.push_back(entry);
  }
  return true;
}

KeyLocks::Guard::~Guard() {
  for (const auto entry : held_) {
    entry->second.unlock();  // passes the lock to the first waiter, if there is one
    if (!entry->second.locked()) mutexes_.erase(entry);
  }
}

}  // namespace kahuna::gateway::redis
