// The machines of the clients. They never crash; their clients come and go (workload.h).
#pragma once

#include "sim/cluster/cluster_options.h"
#include "sim/cluster/nodes/run_state.h"

namespace kahuna::sim {

class Clients {
 public:
  Clients(World& world, const ClusterOptions& options, WorkloadState& workload, RunState& run);

  size_t size() const { return clients_.size(); }
  void start(const std::vector<Address>& nodes);
  // Starts the workload. A checker with a timeout of its own reads each of the keys once.
  void run(const std::vector<std::string>& keys);
  void pause();  // see ClientDriver
  void resume();
  // Every second new client waits as long as a default one. The others keep the run's timeout.
  void replace(const std::vector<Address>& nodes);
  void stop();
  void close();  // ends all processes, the checker's too
  void set_addresses(const std::vector<Address>& nodes) {
    for (ClientSlot& client : clients_) client.driver->know(nodes);
  }
  void on_node_start(size_t client, const std::string& host);
  size_t open_operations() const;
  // Whether a client that still exists waits for the operation.
  bool is_open(OperationNumber number) const;
  // A key that clients have used lately, or the start of its bucket.
  std::string draw_busy_key(RandomStream& dice) const;

  // The checker's client. No fault touches its machine.
  ClientDriver& checker() { return *clients_[checker_].driver; }
  NodeHandle checker_handle() const { return clients_[checker_].handle; }
  void renew_checker() {
    world_.in_turn(checker_handle(), [this] { checker().renew(); });
  }
  // Repeats an admin command while it is wanted. Calls `done` once it is recorded.
  void ask(std::string command, std::function<bool()> wanted, std::function<void()> done);
  static constexpr Duration kAskAgain = Duration::millis(200);

 private:
  struct ClientSlot {
    NodeHandle handle;
    std::unique_ptr<ClientDriver> driver;
  };

  World& world_;
  const ClusterOptions& options_;
  WorkloadState& workload_;
  RunState& run_;
  const size_t checker_ = workload_.workload.clients;  // the index of the last client
  std::vector<ClientSlot> clients_;
};

}  // namespace kahuna::sim
