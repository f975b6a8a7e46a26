// Completes the merges of frozen partitions that this node leads (partition/state/split_merge.h). A fiber reads the content,
// takes a timestamp, and requests the left neighbour to absorb the content. Every leader of a frozen partition
// repeats this until its replica is vacated or the neighbour refuses. Lives on the main loop.
#pragma once

#include <set>

#include "kahuna/node/client/router.h"
#include "kahuna/node/clock/timestamps.h"
#include "kahuna/partition/format/map.h"
#include "runtime/fiber.h"

namespace kahuna::node {

// A request of split_merge.h to the leader of that partition.
Request split_merge_request(PartitionId partition, partition::Command command);

class Merges {
 public:
  static constexpr Duration kTimeout = Duration::seconds(2);  // of one step

  // All outlive it. `bytes_max` is the size of the largest body of a command.
  Merges(Host& host, Router& router, const partition::Map& map, size_t bytes_max)
      : router_(router), map_(map), bytes_max_(bytes_max), fibers_(*host.clock, *host.scheduler) {}

  void complete(const partition::Descriptor& frozen);

 private:
  // An error ends the attempt.
  void run(Suspend s, const partition::Descriptor& frozen);
  Response call(Suspend s, Request request);

  Router& router_;
  const partition::Map& map_;
  const size_t bytes_max_;
  std::set<PartitionId> running_;
  Fibers fibers_;
};

}  // namespace kahuna::node
