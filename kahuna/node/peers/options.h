// The options for founding or joining a cluster, and for reaching its members.
#pragma once

#include "kahuna/node/transport/options.h"
#include "runtime/ids.h"

namespace kahuna::node {

struct Founder {
  std::string name;
  Address address;
};

struct PeerOptions : ConnectionOptions {
  Address listen;  // native protocol: clients and peers
  // The address that this node advertises. None: its entry in `founders`, or else `listen`.
  std::optional<Address> advertise;
  // The same list on every founding node. After the founding its names are ignored. Its addresses are tried
  // until a member advertises another one.
  std::vector<Founder> founders;
  // This node listens at another address than its entry in `founders`. After the founding, `listen` counts.
  bool founder_entry_outdated = false;
  // Instead of founders: this node joins a cluster through these nodes. None: it waits until it is added.
  bool joins = false;
  std::vector<Address> join;
  // The only cluster that this node may belong to (other_clusters.h). None: any.
  ClusterId cluster;
  // The cluster takes no second voter while these options would found another one (OTH6).
  bool guards_growth = false;
  size_t partitions = 16;  // user partitions of a cluster that this node helps to found
  size_t replicas = 0;     // ... and replicas of each; 0: one on every node
  // The simulator clears it where most clocks may be wrong (partition/format/downtime.h).
  bool counts_downtime = true;
  Duration sign_of_life_interval = Duration::seconds(2);  // nodes probe each other so often
  // The cluster's level waits for an operator's release (cluster/registry.h, Y4).
  bool holds_level = false;
  // A peer that this node cannot reach directly is dialed through a third node (relays.h).
  bool uses_relays = true;
  // This node reaches `peer` through `relay` now; "": directly again.
  std::function<void(std::string_view peer, std::string_view relay)> on_relayed;
  // This node reaches too few members to serve with them, and why; "": it reaches enough again.
  std::function<void(std::string_view why)> on_cut_off;
  // A member has come back at another address.
  std::function<void(std::string_view text)> on_moved;
  // A clone or a reverted directory of a member was refused.
  std::function<void(std::string_view address, std::string_view text)> on_copy_refused;
  // A peer was refused, since its program is too old for this cluster.
  std::function<void(std::string_view text)> on_old_peer;
  // Another cluster claims the name of this node or of a member.
  std::function<void(std::string_view text)> on_other_cluster;
};

}  // namespace kahuna::node
