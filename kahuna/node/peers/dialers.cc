#include "kahuna/node/peers/dialers.h"

#include <algorithm>

#include "kahuna/node/transport/relays.h"
#include "runtime/probe.h"

namespace kahuna::node {

std::unique_ptr<Dialer> Dialers::dial(const std::string& name,
                                      const std::vector<Address>& addresses) {
  auto dialer = std::make_unique<Dialer>(context_.host, dialer_hooks_, name, addresses);
  dialer->requests = std::make_unique<Dialer>(context_.host, dialer_hooks_, name, addresses,
                                              context_.options.raft.election_timeout_max);
  return dialer;
}

Dialer* Dialers::of(NodeId node) const {
  for (const auto& dialer : dialers_)
    if (dialer->node == node) return dialer.get();
  return nullptr;
}

Dialer* Dialers::looking_for(NodeId member) const {
  const auto at = std::ranges::find(dialers_, member, &Dialer::member);
  return at == dialers_.end() ? nullptr : at->get();
}

void Dialers::flush(Dialer& dialer) const {
  (void)dialer.send(codec::FrameKind::kPeer, dialer.outbox.finish(context_.self(), dialer.node,
                                                                  context_.service.view().marks()));
  dialer.outbox.clear();
}

void Dialers::on_down(Dialer& dialer) {
  context_.hooks.on_peers();
  if (!dialer.node) return;
  if (dialer.for_requests()) return context_.service.on_node_down(dialer.node);
  dialer.requests->hang_up();
  context_.disconnected(dialer.node);
}

std::vector<NodeId> Dialers::connected() const {
  std::vector<NodeId> nodes;
  for (const auto& dialer : dialers_)
    if (dialer->requests->up() && dialer->requests->node) nodes.push_back(dialer->requests->node);
  return nodes;
}

std::vector<NodeStatus::Peer> Dialers::status() const {
  std::vector<NodeStatus::Peer> all;
  for (const auto& d : dialers_) {
    // A removed member is dialed for a while, and its successor may have its name.
    const RosterMember* its = d->member ? members_.member(d->member) : nullptr;
    if (its && its->state == MemberState::kRemoved && !d->up()) continue;
    std::erase_if(all, [&](const NodeStatus::Peer& older) { return older.name == d->name(); });
    all.push_back({d->name(), d->address(), d->up(), d->round_trips(), d->up() ? d->relay() : ""});
  }
  return all;
}

std::vector<NodeId> Dialers::serving() const {
  const auto is_connected = [this](NodeId node) {
    const Dialer* dialer = of(node);
    return dialer && dialer->requests->up();
  };
  std::vector<NodeId> nodes;
  for (const RosterMember& m : members_.roster().members)
    if (m.state != MemberState::kRemoved || m.node == context_.self() || is_connected(m.node))
      nodes.push_back(m.node);
  return nodes;
}

std::vector<NodeId> Dialers::possible_voters() const {
  std::vector<NodeId> nodes;
  const bool lingers = context_.host.clock->now() < lingers_until_;
  for (const RosterMember& m : members_.roster().members) {
    const bool serves =
        m.state != MemberState::kRemoved || lingers || context_.arrivals.has_node(m.node);
    if (serves) nodes.push_back(m.node);
  }
  return nodes;
}

bool Dialers::is_dialed(const RosterMember& member) const {
  if (member.node == context_.self()) return false;
  if (member.state != MemberState::kRemoved) return true;
  // Another member may have its address now, and must not get two connections from this node.
  for (const RosterMember& other : members_.roster().members)
    if (other.state != MemberState::kRemoved &&
        members_.address_of(other) == members_.address_of(member))
      return false;
  return context_.host.clock->now() < lingers_until_ || context_.arrivals.has_node(member.node);
}

void Dialers::sync() {
  std::vector<std::unique_ptr<Dialer>> before = std::move(dialers_);
  dialers_.clear();
  bool lingers = false;
  for (const RosterMember& m : members_.roster().members) {
    if (!is_dialed(m)) continue;
    lingers = lingers || m.state == MemberState::kRemoved;
    auto same = std::find_if(before.begin(), before.end(), [&](const auto& d) {
      const NodeId is = !d ? NodeId() : d->member ? d->member : d->node;
      return d && d->name() == m.name && (!is || is == m.node);
    });
    if (same != before.end())
      dialers_.push_back(std::move(*same));
    else
      dialers_.push_back(dial(m.name, members_.places_of(m)));
    dialers_.back()->member = dialers_.back()->requests->member = m.node;
  }
  for (auto& dialer : before) {
    if (!dialer || !dialer->node) continue;
    SOMETIMES(member_is_dialed_no_more);
    on_down(*dialer);
  }
  for (auto& dialer : dialers_) {
    const std::vector<Address> places = members_.places_of(*members_.member(dialer->member));
    dialer->look_at(places);
    dialer->requests->look_at(places);
  }
  context_.hooks.on_peers();
  timer_.cancel();
  if (lingers) timer_.start_after(kLinger, [this] { sync(); });
}

std::vector<const Dialer*> Dialers::relays_for(const Dialer& dialer) const {
  std::vector<const Dialer*> relays;
  if (!context_.options.uses_relays || !dialer.member) return relays;
  for (const auto& other : dialers_)
    if (other->member != dialer.member && is_direct(*other)) relays.push_back(other.get());
  return relays;
}

void Dialers::log_route(const Dialer& dialer) {
  if (std::exchange(routes_[dialer.node], dialer.relay()) != dialer.relay() &&
      context_.options.on_relayed)
    context_.options.on_relayed(dialer.name(), dialer.relay());
}

}  // namespace kahuna::node
