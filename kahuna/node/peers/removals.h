// Both sides of a removal: this node asks whether it may leave, and its leaders answer other nodes
// (departure.h).
#pragma once

#include <map>
#include <vector>

#include "kahuna/node/peers/departure.h"
#include "kahuna/node/peers/dialers.h"

namespace kahuna::node {

class Removals final : private Departure::Hooks {
 public:
  // All outlive it.
  Removals(const PeerContext& context, const MemberList& members, const Dialers& dialers)
      : context_(context), members_(members), dialers_(dialers) {}

  // The member list has changed.
  void on_roster();
  void take(NodeId from, const wire::PeerBatch& batch);

 private:
  void ask_whether_gone() override;
  void on_departed() override { context_.hooks.on_departed(); }
  void on_leaving(NodeId node);
  void send_gone(NodeId node, const partition::Descriptor& partition);

  const PeerContext& context_;
  const MemberList& members_;
  const Dialers& dialers_;
  Departure departure_{context_.host, *this};
  std::map<NodeId, std::vector<partition::Descriptor>> gone_;  // to send to leaving nodes
};

}  // namespace kahuna::node
