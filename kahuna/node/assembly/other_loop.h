// The part of a node above the Shard on a loop other than the main loop. Built, used and destroyed on that loop.
//
// It has copies of what only the main loop learns: the map, the peers and the users. They lag by a turn or two, which
// is no more than another node's may.
#pragma once

#include <map>
#include <memory>

#include "kahuna/node/assembly/loop_assembly.h"
#include "kahuna/node/assembly/loop_links.h"
#include "kahuna/node/loops/status.h"

namespace kahuna::node {

// The partition map, as a value for the other loops.
struct RoutingTable {
  partition::Map map;
  std::map<PartitionId, std::vector<NodeId>> replicas;  // MapRecord::replicas, unless empty
};

class OtherLoop final : private Arrivals::Hooks {
 public:
  // Parts of the main loop, which outlive it.
  struct Main {
    const Handlers& handlers;  // they do not change any more
    const RangeOwners& range_owners;
    // The next three are used on the main loop only.
    Audit& audit;
    // Ends in on_status() with that token.
    std::function<void(Token)> collect_status;
    std::function<void()> on_traffic;  // Peers::on_traffic()
  };

  OtherLoop(Host& host, const ServingOptions& options, const ConnectionOptions& connections,
            SharedParts& shared, Shard& shard, Main main);
  ~OtherLoop() override;
  OtherLoop(const OtherLoop&) = delete;
  OtherLoop& operator=(const OtherLoop&) = delete;

  LoopAssembly& assembly() { return assembly_; }
  Arrivals& arrivals() { return arrivals_; }

  // From the main loop.
  void open(NodeId self, ClusterId cluster) { assembly_.service.open(map_, self, cluster); }
  void set_routes(std::shared_ptr<const RoutingTable> routes);
  void set_peers(std::shared_ptr<const PeerTable> peers);
  void on_status(Token token, const NodeStatus& status) { statuses_.take(token)(status); }

 private:
  void pass_reports_on();
  // As Reconciler::possible_leaders().
  std::vector<NodeId> possible_leaders(PartitionId partition, bool widely) const;

  Hello own_hello() const override { return links_.own_hello(); }
  Revision roster_revision() const override { return links_.table().hello.roster_revision; }
  void on_node_active(NodeId /*node*/) override {}
  bool on_batch(NodeId from, const wire::PeerBatch& batch, ByteView bytes) override;
  void on_node_gone(NodeId node, std::optional<uint64_t> /*boot*/) override {
    shard_.peer_disconnected(node);
  }
  CountedPtr<MemoryBudget> budget() const override { return assembly_.service.budget(); }

  Shard& shard_;
  const Main main_;
  Fibers fibers_;
  ReplicaEvents events_;
  std::shared_ptr<const RoutingTable> routes_;
  partition::Map map_;  // that of routes_, at an address that stays
  Waiting<Callback<void(const NodeStatus&)>> statuses_;
  LoopAssembly assembly_;
  LoopLinks links_;
  Arrivals arrivals_;
  Watermark reported_;  // by on_traffic
  Time next_report_;
};

}  // namespace kahuna::node
