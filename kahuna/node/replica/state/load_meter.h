// Measures the requests and the size of a partition, for the balancer.
#pragma once

#include "kahuna/node/replica/state/group.h"
#include "kahuna/node/replica/state/placement.h"

namespace kahuna::node {

class LoadMeter {
 public:
  static void on_request(Group& group, std::string_view key) { group.load.own_.note(key); }
  // The partition's range has changed.
  static void forget_keys(Group& group) { group.load.own_.sample = {}; }
  // The group leads. Without `always`, none if the partition has not changed since its last report.
  static std::optional<Shape> report(Group& group, engine::Engine& engine, bool always);
};

}  // namespace kahuna::node
