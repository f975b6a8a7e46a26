// The operator of a cluster that one node has founded (OTH6 of kahuna/node/peers/other_clusters.h).
// It restarts that node with the cluster's id some time after a second node has come. Until then the
// cluster must keep one voter.
#pragma once

#include "sim/cluster/nodes/members.h"

namespace kahuna::sim {

class Growth {
 public:
  Growth(World& world, const ClusterOptions& options, RunState& run, Nodes& nodes,
         const Members& members)
      : world_(world),
        run_(run),
        nodes_(nodes),
        members_(members),
        is_guarded_(options.guards_growth && members.founders() == 1 && nodes.size() > 1) {}

  void start() {
    if (is_guarded_) poll();
  }
  // Completes the options of a node that starts.
  void fit(size_t node, node::Options& options);
  // Whether the guard has refused a node that joins.
  bool explains(const Error& fatal) const {
    return is_guarded_ && fatal.text.contains("would found a second cluster");
  }

 private:
  void poll();

  World& world_;
  RunState& run_;
  Nodes& nodes_;
  const Members& members_;
  const bool is_guarded_;
  RandomStream random_ = world_.random("growth");
  ClusterId named_;  // none: the founder runs without an id
};

}  // namespace kahuna::sim
