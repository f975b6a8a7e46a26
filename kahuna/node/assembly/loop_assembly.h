// The parts that serve requests on one event loop. Every loop has all of them.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "kahuna/node/assembly/options.h"
#include "kahuna/node/assembly/shared_ports.h"
#include "kahuna/node/assembly/siblings.h"
#include "kahuna/node/auth/gate.h"
#include "kahuna/node/client/router.h"
#include "kahuna/node/clock/timestamps.h"
#include "kahuna/node/handlers/blocks.h"
#include "kahuna/node/handlers/lease_keys.h"
#include "kahuna/node/handlers/leases.h"
#include "kahuna/node/handlers/listing.h"
#include "kahuna/node/handlers/lock_queues.h"
#include "kahuna/node/scripting/scripts.h"
#include "kahuna/node/transactions/txn_service.h"

namespace kahuna::node {

class LoopAssembly {
 public:
  // All outlive it.
  struct World {
    Host& host;
    Fibers& fibers;
    const ServingOptions& options;
    const ConnectionOptions& connections;
    SharedParts& shared;
    Shard& shard;
    ReplicaEvents& events;
    const partition::Map& map;
    Meta* meta;  // null on all loops but the main loop
    std::function<std::vector<NodeId>()> connected;
    std::function<std::vector<NodeId>()> members;  // as Service::members()
  };
  using OpenWork = std::vector<std::pair<std::string_view, size_t>>;

  explicit LoopAssembly(World its_world);
  ~LoopAssembly();
  LoopAssembly(const LoopAssembly&) = delete;
  LoopAssembly& operator=(const LoopAssembly&) = delete;

  // The links of this loop's Shard.
  Shard::Links links(Forwarder& peers, const Arrivals& arrivals);
  // The map has changed.
  void on_map();
  // Runs soon after partitions or their leaders have changed. May be empty.
  std::function<void()> on_leaders;

  // Opens the frontend with that place in Options::fronts. `port` is the one that it has on the main loop.
  Result<Frontend*> open_frontend(size_t place, uint16_t port = 0);
  // On the main loop: the other loops get a share of its connections.
  void share_frontend(size_t place) { frontends_[place].ports->begin_sharing(); }
  // Their clients are sent elsewhere, while this loop still answers.
  void close_frontends();
  // Takes no more requests. `done` runs when those that it has are answered, and the frontends have no clients.
  void drain(Callback<void()> done);
  // Before the fibers end.
  void end_frontends();

  // As Node::open_work(), of this loop.
  OpenWork open_work() const;
  void add_waits(std::vector<TransactionWait>& waits) const {
    transactions_.locks().add_waits(waits);
    transactions_.intents().add_waits(waits);
  }

  const World world;
  Service service;
  Siblings siblings;
  Gate gate;
  Timestamps timestamps;
  Router router;

 private:
  struct Opened {
    std::unique_ptr<SharedPorts> ports;
    std::unique_ptr<Frontend> frontend;
  };
  void subscribe();
  void notify_waiters_soon();

  Listing listing_;
  Leases leases_;
  LeaseKeys lease_keys_;
  LockQueues lock_queues_;
  Blocks blocks_;
  TxnService transactions_;
  Scripts scripts_;
  std::shared_ptr<void> open_transactions_;  // lists those of transactions_
  std::vector<Opened> frontends_;
  size_t open_frontends_ = 0;          // that still have clients, during a stop
  Callback<void()> frontends_closed_;  // runs when there are none
  Timer waiters_timer_{*world.host.clock};
  Lifetime lifetime_;
};

}  // namespace kahuna::node
