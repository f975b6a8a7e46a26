// One node: recovers its directory, drives its replicas, talks to its peers, serves clients.
//
// Owned by main or by the simulator; lives on one host (the home loop) and is used from its thread.
// When that host has other loops, partitions (shards.h) and connections (assembly/README.md) are spread
// over all of them; identity, membership and the engine stay at home. Destroying it is a stop without
// warning, safe at any moment: nothing acknowledged is lost.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "kahuna/node/lock_table/transaction_wait.h"
#include "kahuna/node/options.h"
#include "kahuna/node/replica/state/observer.h"

namespace kahuna::node {

class PartitionMap;  // partition_map.h

class Node {
 public:
  // Starts booting; returns at once. `on_fatal` is called at most once, when the node cannot go on
  // (damaged or foreign directory, disk failure, address in use): destroy it then.
  static std::unique_ptr<Node> start(Host& host, Options options, Callback<void(Error)> on_fatal,
                                     Observer* observer = nullptr);
  virtual ~Node() = default;

  // Reports itself unready for Options::stop_delay, if a load balancer polls. Then it
  // stops accepting, hands what it leads to others, ends the requests it has (sending new ones
  // elsewhere), flushes the engine, then calls `done` once; the node may then be destroyed. Each
  // step has its patience, even with a full disk.
  virtual void shut_down(Callback<void()> done) = 0;
  // If this node leads the partition, asks that node's replica to lead. Nothing is reported.
  virtual void move_leader(PartitionId partition, NodeId to) = 0;
  // Sends a wish (kahuna/placement/admin_command.h) to the leader of meta. Nothing is reported.
  virtual void wish(std::string wish) = 0;
  virtual const PartitionMap& map() const = 0;
  // From this node's replica of meta, which may lag. Call it in a turn of the main loop.
  virtual placement::Leaders leaders() = 0;
  // Destroys what lives on another loop: called there, after that loop has run for the last time
  // and before the node is destroyed.
  virtual void leave(size_t loop) = 0;

  // After on_fatal: it stopped for damage to its engine, and a node started on this directory sets
  // up a new one.
  virtual bool renews_engine() const = 0;

  // Of no cluster yet: what came of asking the other founders, or whoever may let it into one, for
  // people, "HOST:PORT: …; HOST:PORT: …"; otherwise "".
  virtual std::string asked() const = 0;
  virtual bool booted() const = 0;      // recovered and founded; serving
  virtual NodeId id() const = 0;        // 0 before the directory was read
  virtual ClusterId cluster() const = 0;  // none until it has booted
  virtual uint64_t boot() const = 0;    // this boot, as counted in the directory; 0 before that
  virtual Address address() const = 0;  // where it listens; port 0 before it does
  // The sizes of the tables that hold work for clients. Each returns to 0 on a node without clients.
  virtual std::vector<std::pair<std::string_view, size_t>> open_work() const = 0;
  // With more than one loop, what follows is for observers that share the thread of all loops.
  virtual void add_waits(std::vector<TransactionWait>& waits) const = 0;
  // Partitions hosted, ascending. A replica that has left (Observer::on_vacated) is not listed, and is still found.
  virtual std::vector<PartitionId> partitions() const = 0;
  virtual const raft::Replica* replica(PartitionId id) const = 0;
  // Null also while it is being replaced by a snapshot.
  virtual const partition::StateMachine* state(PartitionId id) const = 0;
};

}  // namespace kahuna::node
