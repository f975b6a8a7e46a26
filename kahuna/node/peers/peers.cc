// The connections that this node makes to the others.
#include "kahuna/node/peers/peers.h"

#include <algorithm>

#include "kahuna/node/auth/gate.h"
#include "kahuna/node/transport/wire_requests.h"
#include "runtime/probe.h"

namespace kahuna::node {
Peers::Peers(Host& host, Hooks& hooks, const PeerOptions& options,
             const std::unique_ptr<Identity>& identity, Meta& meta, Shards& shards,
             Service& service)
    : host_(host),
      hooks_(hooks),
      options_(options),
      identity_(identity),
      shards_(shards),
      service_(service),
      arrivals_(host, *this, this, options),
      relays_(service.gate().plain_host()),
      registry_(host, meta, *this),
      signs_(*host.clock, *this),
      membership_(meta, *this),
      departure_(host, *this),
      other_clusters_(host, *this, options, identity, meta) {
  service.links().peers = this;
  service.handlers().add(kMembersRequest, {.name = "members",
                                           .permission = partition::Permission::kMembers,
                                           .runs_on = Place::kMetaLeader,
                                           .effect = Effect::kWrites,
                                           .reads_meta = true,
                                           .serve = std::bind_front(&Peers::serve_command, this)});
}

std::unique_ptr<Dialer> Peers::dial(const std::string& name,
                                    const std::vector<Address>& addresses) {
  auto dialer = std::make_unique<Dialer>(host_, *this, name, addresses);
  dialer->requests =
      std::make_unique<Dialer>(host_, *this, name, addresses, options_.raft.election_timeout_max);
  return dialer;
}

Dialer* Peers::dialer_of(NodeId node) const {
  for (const auto& dialer : dialers_)
    if (dialer->node == node) return dialer.get();
  return nullptr;
}

void Peers::flush(Dialer& dialer) {
  (void)dialer.send(codec::FrameKind::kPeer,
                    dialer.outbox.finish(identity_->node(), dialer.node, service_.view().marks()));
  dialer.outbox.clear();
}

void Peers::send_frame(NodeId node, ByteView frame) {
  Dialer* dialer = dialer_of(node);
  if (dialer && dialer->up()) (void)dialer->send(codec::FrameKind::kPeer, frame);
}

Result<> Peers::forward(NodeId node, Token token, const Request& request) {
  if (const Handler* handler = service_.handlers().find(request.kind());
      handler && level_ < handler->level)
    return fail(ErrorCode::kVersion, "some members do not know this request yet");
  Dialer* dialer = dialer_of(node);
  if (!dialer || FAULT_POINT(forwarding_is_refused))
    return fail(ErrorCode::kUnavailable,
                "the partition's leader is a node that this one is not connected to");
  Dialer& used = MUTANT(requests_among_replicas) ? *dialer : *dialer->requests;
  return used.send(codec::FrameKind::kRequest,
                   encode(request, token, service_.view().watermark(), builder_));
}

void Peers::on_response(Dialer&, ByteView payload) {
  if (const wire::Response* response = decode_response(payload))
    service_.on_response(response->id(), Watermark(response->watermark()), to_response(*response));
}

void Peers::on_down(Dialer& dialer) {
  hooks_.on_peers();
  if (!dialer.node) return;
  if (dialer.for_requests()) return service_.on_node_down(dialer.node);
  dialer.requests->hang_up();
  disconnected(dialer.node);
}

void Peers::probe_peers() {
  for (auto& dialer : dialers_) dialer->probe(), dialer->requests->probe();
  if (level_ >= options_.limits.level_max) progress_.set_holds_level(false);
  progress_.on_interval();
  resend_member_list();
  send_health();
  for (auto& dialer : dialers_) send_moved(*dialer);
  registry_.update();  // the level may have waited for a member that is gone by now
  hooks_.on_sign_of_life();
  consider_reach();
}

std::vector<NodeId> Peers::connected() const {
  std::vector<NodeId> nodes;
  for (const auto& dialer : dialers_)
    if (dialer->requests->up() && dialer->requests->node) nodes.push_back(dialer->requests->node);
  return nodes;
}

std::vector<NodeStatus::Peer> Peers::status() const {
  std::vector<NodeStatus::Peer> all;
  for (const auto& d : dialers_) {
    // A removed member is dialed for a while, and its successor may have its name.
    if (!MUTANT(replaced_peer_is_listed_twice)) {
      const RosterMember* its = d->member ? member(d->member) : nullptr;
      if (its && its->state == MemberState::kRemoved && !d->up()) continue;
      std::erase_if(all, [&](const NodeStatus::Peer& older) { return older.name == d->name(); });
    }
    all.push_back({d->name(), d->address(), d->up(), d->round_trips(), d->up() ? d->relay() : ""});
  }
  return all;
}

std::vector<NodeId> Peers::present() const {
  std::vector<NodeId> nodes;
  for (const RosterMember& m : roster().members)
    if (m.state != MemberState::kRemoved) nodes.push_back(m.node);
  return nodes;
}

std::vector<NodeId> Peers::serving() const {
  const auto is_connected = [this](NodeId node) {
    const Dialer* dialer = dialer_of(node);
    return dialer && dialer->requests->up() && !MUTANT(removed_member_gets_no_notices);
  };
  std::vector<NodeId> nodes;
  for (const RosterMember& m : roster().members)
    if (m.state != MemberState::kRemoved || m.node == identity_->node() || is_connected(m.node))
      nodes.push_back(m.node);
  return nodes;
}

PeerTable Peers::table() const {
  PeerTable table{.hello = own_hello(), .level = level_};
  table.hello.wall = {};
  table.hello.watermark = {};
  table.hello.progress.clear();
  for (const RosterMember& m : roster().members) {
    const Dialer* dialer = dialer_of(m.node);
    const bool is_direct = dialer && dialer->up() && dialer->relay().empty();
    table.members.push_back({.node = m.node,
                             .name = m.name,
                             .address = to_string(address_of(m)),
                             .is_connected = dialer && dialer->requests->up(),
                             .direct = is_direct ? std::optional(dialer->address()) : std::nullopt,
                             .is_removed = m.state == MemberState::kRemoved});
  }
  return table;
}

bool Peers::is_dialed(const RosterMember& member) const {
  if (member.node == identity_->node()) return false;
  if (member.state != MemberState::kRemoved) return true;
  if (MUTANT(removed_are_not_dialed)) return false;
  // Another member may have its address now, and must not get two connections from this node.
  for (const RosterMember& other : roster().members)
    if (other.state != MemberState::kRemoved && address_of(other) == address_of(member))
      return false;
  return host_.clock->now() < lingers_until_ || arrivals_.has_node(member.node);
}

// Keeps exactly one dialer for each dialed member. A dialer must not be on the stack.
void Peers::sync_dialers() {
  std::vector<std::unique_ptr<Dialer>> before = std::move(dialers_);
  dialers_.clear();
  bool lingers = false;
  for (const RosterMember& m : roster().members) {
    if (!is_dialed(m)) continue;
    lingers = lingers || m.state == MemberState::kRemoved;
    auto same = std::find_if(before.begin(), before.end(), [&](const auto& d) {
      const NodeId is = !d ? NodeId() : d->member ? d->member : d->node;
      return d && d->name() == m.name && (!is || is == m.node);
    });
    if (same != before.end())
      dialers_.push_back(std::move(*same));
    else
      dialers_.push_back(dial(m.name, places_of(m)));
    dialers_.back()->member = dialers_.back()->requests->member = m.node;
  }
  for (auto& dialer : before) {
    if (!dialer || !dialer->node) continue;
    SOMETIMES(member_is_dialed_no_more);
    on_down(*dialer);
  }
  for (auto& dialer : dialers_) {
    const std::vector<Address> places = places_of(*member(dialer->member));
    dialer->look_at(places);
    dialer->requests->look_at(places);
  }
  hooks_.on_peers();
  dialers_timer_.cancel();
  if (lingers) dialers_timer_.start_after(kLinger, [this] { sync_dialers(); });
}

}  // namespace kahuna::node
