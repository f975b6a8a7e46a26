// The main loop's side of the other loops (other_loop.h): it builds them, keeps their copies current, and stops them.
// Without other loops it does nothing.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "kahuna/node/assembly/other_loop.h"
#include "kahuna/node/cluster/partition_map.h"
#include "kahuna/node/loops/shards.h"
#include "kahuna/node/peers/peers.h"

namespace kahuna::node {

class OtherLoops {
 public:
  // All outlive it. `assembly` is the main loop's.
  OtherLoops(LoopAssembly& assembly, Shards& shards, Peers& peers, const PartitionMap& map);
  // The other loops have left by now, or do not run any more.
  ~OtherLoops();
  OtherLoops(const OtherLoops&) = delete;
  OtherLoops& operator=(const OtherLoops&) = delete;

  // After the main loop's Service has all its handlers and links.
  void build();
  // As Node::leave().
  void leave(size_t loop) { cells_[loop]->reset(); }
  // The main loop has opened that frontend of Options::fronts.
  void open_frontend(size_t place, const Frontend& frontend);
  // As Service::open().
  void open(NodeId self, ClusterId cluster);
  // The map or the peers have changed. The loops get their copies at the end of this turn.
  void on_map();
  void on_peers();

  // As in LoopAssembly.
  void close_frontends();
  void drain(Callback<void()> done);
  // For observers that share the thread of all loops.
  void add_open_work(LoopAssembly::OpenWork& work) const;
  void add_waits(std::vector<TransactionWait>& waits) const;

 private:
  using Cell = std::unique_ptr<OtherLoop>;  // only its own loop looks inside
  struct Wait {
    size_t left = 0;  // loops
    Callback<void()> done;
  };
  void on_loop(size_t loop, Callback<void(OtherLoop&)> call);
  void on_each(const std::function<void(OtherLoop&)>& call);
  // `call` gets a function that it calls once. `done` runs here, when all have.
  void await_each(const std::function<void(OtherLoop&, Callback<void()>)>& call,
                  Callback<void()> done);
  void send_routes();
  void send_peers();

  LoopAssembly& assembly_;
  Shards& shards_;
  Peers& peers_;
  const PartitionMap& map_;
  std::vector<std::shared_ptr<Cell>> cells_;  // [0] stays empty
  Waiting<Wait> waits_;
  bool routes_are_due_ = false, peers_are_due_ = false;
  std::shared_ptr<const PeerTable> sent_peers_;
  Lifetime lifetime_;
};

}  // namespace kahuna::node
