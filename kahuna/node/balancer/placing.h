// A node's part in placing partitions. It sends load reports (reporter.h), and runs the placer (placer.h) while
// it leads meta.
//
// Both are idle while the policy is off, every member holds every partition, and no admin command is
// pending.
//
// Lives on the main loop.
#pragma once

#include <memory>

#include "kahuna/node/balancer/options.h"
#include "kahuna/node/client/router.h"
#include "kahuna/node/peers/peers.h"

namespace kahuna::node {

class Placing {
 public:
  // All outlive it.
  struct Parts {
    Host& host;
    const BalancerOptions& options;
    const std::unique_ptr<Identity>& identity;
    Meta& meta;
    const PartitionMap& map;
    Shards& shards;
    Service& service;
    Router& router;
    const Peers& peers;
  };
  static std::unique_ptr<Placing> create(const Parts& parts);
  virtual ~Placing() = default;

  // Meta has another state or leader, or the replicas have started.
  virtual void on_meta() = 0;
  virtual void on_shape() = 0;  // the event ShapeChanged
  virtual void on_slow_disk() = 0;
  virtual void on_stopping() = 0;

  // Sends an admin command (kahuna/placement/admin_command.h) to the leader of meta. No result is reported.
  virtual void send(std::string command) = 0;
  // From this node's replica of meta. The default if that cannot be read.
  virtual placement::Leaders leaders() = 0;
  // Adds what the map says about this node and its replicas.
  virtual void describe(NodeStatus& status) = 0;
};

}  // namespace kahuna::node
