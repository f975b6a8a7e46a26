// The parts of the node that all parts of Peers use. Everything in this folder lives on the main loop.
#pragma once

#include <memory>
#include <optional>

#include "kahuna/node/cluster/identity.h"
#include "kahuna/node/cluster/registry.h"
#include "kahuna/node/loops/shards.h"
#include "kahuna/node/peers/options.h"
#include "kahuna/node/routing/service.h"
#include "kahuna/node/transport/arrivals.h"

namespace kahuna::node {

// Implemented by the node.
class PeerHooks {
 public:
  virtual ~PeerHooks() = default;
  // The node must make the founding durable, and then call Peers::founded().
  virtual void found(Founding founding, std::optional<Roster> roster) = 0;
  // The member list has changed, and must be stored.
  virtual void on_roster() = 0;
  // This node was removed, and no partition needs it any more.
  virtual void on_departed() = 0;
  // Called periodically.
  virtual void on_sign_of_life() = 0;
  // Peers::table() may have changed. A dialer may be on the stack.
  virtual void on_peers() = 0;
  virtual void stop(Error reason) = 0;
};

struct PeerContext {
  Host& host;
  PeerHooks& hooks;
  const PeerOptions& options;
  const std::unique_ptr<Identity>& identity;  // null until the directory was read
  Shards& shards;
  Service& service;
  Arrivals& arrivals;
  Registry& registry;
  Lifetime& lifetime;

  NodeId self() const { return identity->node(); }
  bool is_founded() const { return identity && identity->founding().has_value(); }
  // Notifies the replicas.
  void disconnected(NodeId node) const {
    if (shards.started()) shards.peer_disconnected(node);
  }
  // Runs `task` in a later turn, unless Peers is destroyed first. A dialer or a group may be on the
  // stack now.
  void soon(Callback<void()> task) const { host.scheduler->post(lifetime.guard(std::move(task))); }
};

}  // namespace kahuna::node
