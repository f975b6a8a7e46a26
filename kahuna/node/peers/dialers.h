// Keeps the connections that this node makes: one dialer for each member, and before the founding one
// for each other founder.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "kahuna/node/loops/status.h"
#include "kahuna/node/peers/member_list.h"
#include "kahuna/node/transport/dialer.h"

namespace kahuna::node {

class Dialers {
 public:
  // A removed member that is not connected is dialed for so long, because a group may still need it.
  static constexpr Duration kLinger = Duration::seconds(60);

  // All outlive it.
  Dialers(const PeerContext& context, const MemberList& members, Dialer::Hooks& hooks)
      : context_(context), members_(members), dialer_hooks_(hooks) {}

  void add_founder(const Founder& founder) {
    dialers_.push_back(dial(founder.name, {founder.address}));
  }
  // Keeps exactly one dialer for each dialed member. A dialer must not be on the stack.
  void sync();
  // The member list has changed: removed members are dialed for kLinger from now.
  void linger() { lingers_until_ = context_.host.clock->now() + kLinger; }
  void on_down(Dialer& dialer);
  // Sends the dialer's outbox.
  void flush(Dialer& dialer) const;

  // In the founders' order, then in the member list's.
  const std::vector<std::unique_ptr<Dialer>>& all() const { return dialers_; }
  // The dialer that has reached the node, and the one that looks for it. Null: there is none.
  Dialer* of(NodeId node) const;
  Dialer* looking_for(NodeId member) const;
  std::vector<NodeId> connected() const;
  std::vector<NodeId> serving() const;  // see NodeView::members()
  // The members that may be part of a quorum. Removed ones count while they linger or call.
  std::vector<NodeId> possible_voters() const;
  std::vector<NodeStatus::Peer> status() const;

  // A relay uses direct links only, so connections form no chains and no cycles.
  static bool is_direct(const Dialer& dialer) { return dialer.up() && dialer.relay().empty(); }
  std::vector<const Dialer*> relays_for(const Dialer& dialer) const;
  // Logs when a peer is reached through another relay than before, or directly again.
  void log_route(const Dialer& dialer);

 private:
  std::unique_ptr<Dialer> dial(const std::string& name, const std::vector<Address>& addresses);
  bool is_dialed(const RosterMember& member) const;

  const PeerContext& context_;
  const MemberList& members_;
  Dialer::Hooks& dialer_hooks_;
  std::vector<std::unique_ptr<Dialer>> dialers_;
  Timer timer_{*context_.host.clock};
  Time lingers_until_;
  std::map<NodeId, std::string> routes_;  // the relay of each peer, as last logged
};

}  // namespace kahuna::node
