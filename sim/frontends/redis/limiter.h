// The part of the workload `redis` on one hot key. Connections to all nodes increment it at once, as
// the clients of a rate limiter do. Some scripts also increment a second key that they do not declare.
// Others are too slow for a batch, or write so much that their batch is too large for one commit.
#pragma once

#include "sim/frontends/redis/caller.h"

namespace kahuna::sim::redis {

class Limiter {
 public:
  static constexpr std::string_view kPrefix = "redis-limit";

  explicit Limiter(Caller& caller) : caller_(caller) {}

  void burst(Suspend s, uint64_t arrival, RandomStream& random);
  // Reads a counter through the native protocol.
  void read(std::string_view key, Issuer::Done done);

 private:
  void increment(Suspend s, uint64_t arrival, bool is_padded, RandomStream& random);

  Caller& caller_;
};

// For each counter:
//
//   LIM1 the answers of increments are distinct, and rise in real time;
//   LIM2 no answer exceeds the increments that had begun by then and were not refused.
Judgement check_limiter(const Transcript& transcript);

}  // namespace kahuna::sim::redis
