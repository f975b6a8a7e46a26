// Tracks the addresses of the members. Each handshake carries the sender's advertised address, so a member that
// restarts at another address announces that itself.
//
//   ADR1 the address from a member's latest boot counts;
//   ADR2 an advertised address is tried first. It counts as found once a node has connected to it and identified the
//        member there (Peers::on_greeted);
//   ADR3 nodes pass on found addresses, and the leader of meta records them in the member list. So one peer that a
//        member reaches is enough, and a wrong --advertise cannot replace an address that works.
#pragma once

#include <map>
#include <vector>

#include "kahuna/node/cluster/identity.h"

namespace kahuna::node {

// Whether the address is a wildcard, or has port 0.
bool is_nowhere(const Address& address);

class Whereabouts {
 public:
  // The member itself has advertised the address, in that boot.
  void note_advertised(NodeId node, uint64_t boot, const Address& address);
  // A node has connected to the member there, in that boot of the member. Ignored if the member is known to have
  // advertised another address.
  void found(NodeId node, uint64_t boot, const Address& address);
  // An address from a node whose knowledge may be stale. It is tried last.
  void hint(NodeId node, const Address& address) { hints_[node] = address; }
  // Drops the address of a later boot than that one: it came from a copy of the member.
  void forget_after(NodeId node, uint64_t boot);

  // The members that were found at another address than `member_list` has, with that address and boot.
  std::vector<RosterMember> moves(const Roster& member_list) const;
  // The addresses to dial, the likeliest first; never empty. `configured` comes from this node's flags, or is null.
  std::vector<Address> places(const RosterMember& member, const Address* configured) const;
  // The address to name to others; `configured` as above.
  Address address(const RosterMember& member, const Address* configured) const;
  // The last advertised address, or null.
  const Address* advertised(NodeId node) const;

 private:
  struct Advertised {
    uint64_t boot = 0;
    Address address;
    bool found = false;
  };
  // Null: the member list has the advertised address, or a later one.
  const Advertised* unrecorded(const RosterMember& member) const;

  std::map<NodeId, Advertised> advertised_;
  std::map<NodeId, Address> hints_;
};

}  // namespace kahuna::node
