// Learns and passes on the changed address of a member (cluster/whereabouts.h).
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "kahuna/node/peers/dialers.h"

namespace kahuna::node {

class AddressUpdates {
 public:
  // All outlive it.
  AddressUpdates(const PeerContext& context, const MemberList& members, Whereabouts& whereabouts,
                 Dialers& dialers)
      : context_(context), members_(members), whereabouts_(whereabouts), dialers_(dialers) {}

  // A member has sent its handshake. `dialer` is set if this node made the connection.
  void note_address(const Hello& hello, const Dialer* dialer);
  void take_moved(const wire::PeerBatch& batch);
  // A node at an address of --join has named the members.
  void take_hints(const std::vector<HelloMember>& members);
  // Sends the verified addresses that meta lacks. Repeated until meta has them, since a message may be lost.
  void send_moved(Dialer& dialer);
  // The moves that the leader of meta may record.
  std::vector<RosterMember> accepted_moves() const;
  // Logs each member whose address has changed, by a peer's message or in the member list.
  void log_moves();

 private:
  // Runs `update`. If the member's address changes, redials it and notifies the peers.
  template <class Update>
  void update_places(NodeId node, Update update);

  const PeerContext& context_;
  const MemberList& members_;
  Whereabouts& whereabouts_;
  Dialers& dialers_;
  std::map<NodeId, Address> last_places_;  // of members, as last logged
};

}  // namespace kahuna::node
