// The periodic report of each node to its peers: its wall clock, whether its disk takes writes, and
// whether it is ready.
#pragma once

#include <optional>
#include <set>
#include <vector>

#include "kahuna/node/cluster/member_clocks.h"
#include "kahuna/node/cluster/wall_offsets.h"
#include "kahuna/node/peers/dialers.h"

namespace kahuna::node {

class PeerHealth {
 public:
  // All outlive it.
  PeerHealth(const PeerContext& context, const MemberList& members, const Dialers& dialers)
      : context_(context), members_(members), dialers_(dialers) {}

  // Peers learn of a change at once.
  void set_ready(bool is_ready);
  void send_health();
  void take_health(NodeId from, const wire::PeerBatch& batch);
  void observe_clock(NodeId node, WallTime wall);
  // Notes a reading for the leaders' measure of downtime. The node has read its clock after `sent`.
  void bound_clock(NodeId node, WallTime wall, std::optional<Time> sent);
  // Estimates the members' time of day, and publishes it to the loops (api/agreed_clock.h).
  WallTime update_wall();
  // Logs when this node has reached no majority for a while, and when it does again.
  void consider_reach();
  void describe(Health& health) const;

 private:
  struct Reading {
    NodeId node;
    WallTime wall;
    std::optional<Time> sent;
  };
  void publish_offsets();

  const PeerContext& context_;
  const MemberList& members_;
  const Dialers& dialers_;
  MemberClocks clocks_{context_.options.sign_of_life_interval};
  WallOffsets offsets_;
  // They wait for the next turn, since the time of a turn is that of its start.
  std::vector<Reading> readings_;
  Timer readings_timer_{*context_.host.clock};
  std::set<NodeId> full_disks_;  // as last reported
  std::set<NodeId> unready_;     // the same
  bool is_ready_ = false;
  std::optional<Time> unreached_since_;  // too few members are reached
  bool cut_off_ = false;                 // ... and that was logged
};

}  // namespace kahuna::node
