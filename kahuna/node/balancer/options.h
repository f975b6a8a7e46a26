// The options for placing partitions.
#pragma once

#include "kahuna/node/api/options.h"
#include "kahuna/placement/policy.h"

namespace kahuna::node {

struct BalancerOptions : virtual SharedOptions {
  placement::Policy placement;
  std::string zone;  // nodes that may fail together share one; written like a name, or empty
  // The processor time of the calling thread. Null: every loop seems idle.
  Duration (*thread_time)() = nullptr;
  // This node leads meta, and splits, merges or moves a partition for that reason.
  std::function<void(std::string_view text)> on_placement;
};

}  // namespace kahuna::node
