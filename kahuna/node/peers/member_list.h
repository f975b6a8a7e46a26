// Answers who the members are, and at which addresses. MemberUpdates and AddressUpdates change that.
#pragma once

#include <vector>

#include "kahuna/node/cluster/membership.h"
#include "kahuna/node/cluster/whereabouts.h"
#include "kahuna/node/peers/context.h"

namespace kahuna::node {

class MemberList {
 public:
  // All outlive it.
  MemberList(const PeerContext& context, const Membership& membership,
             const Whereabouts& whereabouts)
      : context_(context), membership_(membership), whereabouts_(whereabouts) {}

  void listens_on(Address address) { listening_ = std::move(address); }

  // The last known member list; empty before the cluster is founded.
  const Roster& roster() const;
  const RosterMember* member(NodeId node) const { return find_member(roster(), node); }
  // The members that are not removed, this node included.
  std::vector<NodeId> present() const;
  // The address that this node announces.
  Address advertised() const;
  Address address_of(const RosterMember& member) const;
  // The addresses to try, the likeliest first.
  std::vector<Address> places_of(const RosterMember& member) const;

 private:
  const Address* configured_place(const RosterMember& member) const;

  const PeerContext& context_;
  const Membership& membership_;
  const Whereabouts& whereabouts_;
  Address listening_;  // port 0: not yet
};

}  // namespace kahuna::node
