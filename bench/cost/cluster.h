// Three servers and their clients in a simulated world without faults, for one operation.
//
// Latencies are constant, leaders have fixed places, and the clients call in step. So the sizes of
// batches, on which most counts depend, hardly vary with the seed.
#pragma once

#include <array>
#include <deque>
#include <functional>
#include <memory>
#include <vector>

#include "bench/cost/operations.h"
#include "kahuna/engine/rocks_env.h"
#include "kahuna/node/node.h"
#include "sim/world/world.h"

namespace kahuna::cost {

class Cluster {
 public:
  Cluster(const Operation& operation, Role role, uint64_t seed);
  ~Cluster();

  // Call these in order.
  Result<> warm_up();
  // Returns when every replica has applied, saved and flushed the effects of the calls.
  Result<> run_counted_round();
  Result<> verify();

  const Operation& operation() const { return operation_; }

 private:
  struct Server {
    sim::NodeHandle machine;
    std::shared_ptr<Host> counted_host;  // null: the server does not count
    std::unique_ptr<engine::SyncFileSystem> files;
    std::unique_ptr<node::Node> node;
    engine::Engine* engine = nullptr;  // the node owns it
  };

  void start_server(size_t index);
  void start_clients();
  // The server for a partition's leader or a client's first connection.
  size_t place_of(size_t number) const;
  bool leads(size_t server, PartitionId id) const;
  // Asks each leader to move `shift` servers beyond its place. True: all are there already.
  bool place_leaders(size_t shift);
  bool is_flushed() const;
  Result<> run_calls(Step step, size_t round);
  Result<> run_and_flush(Step step, size_t round);
  // Runs the world in ticks, at least one.
  Result<> wait_for(const char* goal, const std::function<bool()>& is_reached);

  const Operation& operation_;
  const Role role_;
  sim::World world_;
  std::array<Server, 3> servers_;
  sim::NodeHandle client_machine_;
  std::vector<std::unique_ptr<client::Client>> clients_;
  std::deque<RedisConnection> redis_;
  std::unique_ptr<Fibers> fibers_;
  size_t open_calls_ = 0;
  Result<> outcome_;  // the failure of a call or a server
};

}  // namespace kahuna::cost
