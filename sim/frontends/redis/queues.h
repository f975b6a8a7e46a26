// The part of the workload `redis` on shared queues of unique elements. queue_checker.h checks it.
//
// An era has two queues of one style: lists that fill from the right or from the left, or sorted sets
// with rising scores. Its poppers first wait on short queues. Then the queues grow to many pages, and
// shrink again.
#pragma once

#include "sim/frontends/redis/caller.h"

namespace kahuna::sim::redis {

class Queues {
 public:
  static constexpr std::string_view kPrefix = "redis-queue";
  static constexpr uint64_t kStyles = 3, kRoundsPerEra = 15;

  explicit Queues(Caller& caller) : caller_(caller) {}

  // A few pushers and poppers, each on its own connection.
  void round(Suspend s, uint64_t arrival, RandomStream& random);
  // Reads the elements that are left in a queue, and those that BLMOVE has moved from it.
  void read(Suspend s, const std::string& key, Issuer::Done done);

 private:
  // Waiters on the idle key make each pop ask both queues for a turn.
  void pop_from_full_queues(Suspend s, uint64_t arrival, uint64_t era, RandomStream& random);
  void wait_in_vain(Suspend s, uint64_t arrival, uint64_t era, RandomStream& random);
  void push(Suspend s, uint64_t arrival, const std::string& key, uint64_t count,
            RandomStream& random);
  // A count of 0 stands for a blocking pop on the idle key and both queues.
  void pop(Suspend s, uint64_t arrival, uint64_t era, uint64_t count, RandomStream& random);

  Caller& caller_;
};

}  // namespace kahuna::sim::redis
