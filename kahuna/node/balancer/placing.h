// A node's share in placing partitions: it reports (reporter.h), and while it leads meta it runs the placer (placer.h).
//
// Both sleep below partition::kReshapeLevel. They also sleep while the policy is off, every member holds every
// partition, and no operator has asked for anything.
//
// Lives on the home loop.
#pragma once

#include <memory>

#include "kahuna/node/peers/peers.h"
#include "kahuna/node/routing/router.h"

namespace kahuna::node {

class Placing {
 public:
  // All outlive it.
  struct Parts {
    Host& host;
    const Options& options;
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

  // Meta has another state or leader, or the replicas have begun.
  virtual void on_meta() = 0;
  virtual void on_shape() = 0;  // the event ShapeChanged
  virtual void on_slow_disk() = 0;
  virtual void on_stopping() = 0;

  // Sends an admin command (kahuna/placement/admin_command.h) to the leader of meta. No result is reported.
  virtual void send(std::string command) = 0;
  // Adds what the map says about this node and its replicas.
  virtual void describe(NodeStatus& status) = 0;
};

}  // namespace kahuna::node
