// Manages the lifecycle of this node's replicas according to the partition map. It passes meta's placement to each
// replica, opens the children of splits on their loops, and vacates unneeded replicas. Lives on the main loop.
//
// A replica is vacated only if its partition was absorbed, or its leader has applied a configuration without it. If
// the map alone omits the replica, this node queries the leader.
#pragma once

#include <functional>
#include <set>

#include "kahuna/node/balancer/merges.h"
#include "kahuna/node/cluster/partition_map.h"
#include "kahuna/node/loops/shards.h"
#include "kahuna/node/peers/peers.h"
#include "kahuna/node/replica/state/placement.h"
#include "runtime/timer.h"

namespace kahuna::node {

class Reconciler {
 public:
  static constexpr Duration kCheckInterval = Duration::millis(500);  // for unwanted replicas
  static constexpr size_t kQueriesMax = 32;                          // at a time

  // All outlive it. `on_map` runs after each change of the map.
  Reconciler(Host& host, const Peers& peers, PartitionMap& map, Shards& shards, Router& router,
             const SharedOptions& options, std::function<void()> on_map)
      : host_(host),
        peers_(peers),
        on_map_(std::move(on_map)),
        map_(map),
        shards_(shards),
        router_(router),
        merges_(host, router, map.map(), 2 * options.value_bytes_max) {}

  // The replicas exist, and are about to start.
  void open(const Founding& founding, NodeId self);
  void on_roster();
  void subscribe(ReplicaEvents& events);
  // LeaderHints::Candidates.
  std::vector<NodeId> possible_leaders(PartitionId partition, bool widely) const;

  // No voters: meta has no record of the partition yet.
  Wanted wanted(PartitionId partition) const;
  // Whether the local replica will learn of the partition's next leader.
  bool hosts(PartitionId partition) const;
  // Whether meta wants a partition to have its only voter here.
  bool has_a_sole_replica() const { return !sole_.empty(); }

 private:
  void on_map_record(const std::string& key);
  void on_absorbed(PartitionId partition);

  void place(const std::vector<PartitionId>& partitions);
  void schedule_check();
  void check_strays();
  void query_leader(PartitionId stray);

  Host& host_;
  const Peers& peers_;
  const std::function<void()> on_map_;
  PartitionMap& map_;
  Shards& shards_;
  Router& router_;
  Merges merges_;
  NodeId self_;              // none before open()
  bool map_unread_ = false;  // a read of meta has failed
  std::set<PartitionId> queried_, sole_;
  size_t next_claim_ = 0;  // strays take turns
  Timer timer_{*host_.clock};
};

}  // namespace kahuna::node
