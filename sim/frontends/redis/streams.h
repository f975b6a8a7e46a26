// The part of the workload `redis` on shared streams of unique entries. stream_checker.h checks it.
#pragma once

#include "sim/frontends/redis/caller.h"

namespace kahuna::sim::redis {

class Streams {
 public:
  static constexpr std::string_view kPrefix = "redis-events";

  explicit Streams(Caller& caller) : caller_(caller) {}

  // Producers, consumers of the group and a plain reader, each on its own connection.
  void round(Suspend s, uint64_t arrival, RandomStream& random);
  void read(Suspend s, const std::string& key, Issuer::Done done);

 private:
  Caller& caller_;
};

}  // namespace kahuna::sim::redis
