// Where the members of a cluster are reached. A member tells its address in every greeting, so a
// member that was started again under another one makes that known by itself.
//
//   W1 what a member told in its latest boot counts;
//   W2 an address that was told is a place to look first. It is found once a node has connected to
//      it and the node there has shown that it is the member (node_peers.cc, on_greeted);
//   W3 nodes pass on what was found, so that one peer that a member reaches is enough for all
//      others to find it, and the leader of meta records it in the roster. So a wrong --advertise
//      cannot take the place of an address that works.
#pragma once

#include <map>
#include <vector>

#include "kahuna/node/cluster/identity.h"

namespace kahuna::node {

// Nobody can be reached there: a wildcard, or port 0.
bool is_nowhere(const Address& address);

class Whereabouts {
 public:
  // Told by the member itself, in that boot.
  void heard(NodeId node, uint64_t boot, const Address& address);
  // A node has connected to the member there, in that boot of the member. Does nothing unless that
  // is what the member told, or it is not known yet what it told.
  void found(NodeId node, uint64_t boot, const Address& address);
  // Told by a node of the cluster that may be behind: a place to look last.
  void hint(NodeId node, const Address& address) { hints_[node] = address; }

  // Members that were found where `roster` does not have them, with address and boot.
  std::vector<RosterMember> news(const Roster& roster) const;
  // Where to look for the member, the likeliest place first; never empty. `configured`: by this
  // node's own flags, or null.
  std::vector<Address> places(const RosterMember& member, const Address* configured) const;
  // The address to name to others; `configured` as above.
  Address address(const RosterMember& member, const Address* configured) const;
  // As last told; null: never.
  const Address* told(NodeId node) const;

 private:
  struct Told {
    uint64_t boot = 0;
    Address address;
    bool found = false;
  };
  // Null: the roster has it, or something later.
  const Told* news(const RosterMember& member) const;

  std::map<NodeId, Told> told_;
  std::map<NodeId, Address> hints_;
};

}  // namespace kahuna::node
