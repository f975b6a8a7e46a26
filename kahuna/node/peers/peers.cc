#include "kahuna/node/peers/peers.h"

#include <algorithm>

#include "kahuna/node/auth/gate.h"
#include "kahuna/node/transport/wire_requests.h"
#include "runtime/probe.h"

namespace kahuna::node {

Peers::Peers(Host& host, PeerHooks& hooks, const PeerOptions& options,
             const std::unique_ptr<Identity>& identity, Meta& meta, Shards& shards,
             Service& service)
    : context_{host, hooks, options, identity, shards, service, arrivals_, registry_, lifetime_},
      handshakes_(context_, {members_, dialers_, addresses_, copies_, releases_, other_clusters_,
                             bootstrap_, health_, updates_, signs_, relays_}),
      arrivals_(host, *this, &handshakes_, options),
      relays_(service.gate().plain_host()),
      signs_(*host.clock, *this),
      registry_(host, meta, updates_),
      membership_(meta, updates_),
      other_clusters_(host, handshakes_, options, identity, meta) {
  service.links().peers = this;
}

Result<> Peers::check_own_directory(Suspend s) {
  RETURN_IF_ERROR(other_clusters_.check_directory(s));
  return copies_.check_own_directory(
      s, std::bind_front(&PeerHandshakes::validate_certificate, &handshakes_));
}

Result<> Peers::check_releases(Suspend s, const journal::Options& journal) {
  return releases_.check_members(
      s, journal, std::bind_front(&PeerHandshakes::validate_certificate, &handshakes_));
}

Result<> Peers::open(Suspend suspend) {
  const Founding& founding = *context_.identity->founding();
  registry_.set_wants_hold(context_.self(),
                           context_.options.holds_level || copies_.progress().holds_level());
  registry_.open(context_.self(), context_.identity->boots(), encode_founding(founding),
                 founding.level, context_.options.limits.level_max);
  releases_.open(suspend);
  auto recorded = registry_.recorded(context_.self());
  if (recorded && *recorded)
    RETURN_IF_ERROR(context_.identity->settle_boots(suspend, context_.host, **recorded));
  membership_.open(context_.identity->roster());
  whereabouts_.note_advertised(context_.self(), context_.identity->boot().number,
                               members_.advertised());
  addresses_.log_moves();
  updates_.update_level();
  return {};
}

void Peers::begin() {
  other_clusters_.begin();
  copies_.progress().on_interval();
  signs_.begin(context_.options.sign_of_life_interval);
  update_wall();
}

void Peers::on_meta_applied() {
  membership_.update();
  updates_.update_level();
}

void Peers::probe_peers() {
  for (auto& dialer : dialers_.all()) dialer->probe(), dialer->requests->probe();
  if (level() >= context_.options.limits.level_max) copies_.progress().set_holds_level(false);
  copies_.progress().on_interval();
  updates_.resend_member_list();
  health_.send_health();
  for (auto& dialer : dialers_.all()) addresses_.send_moved(*dialer);
  registry_.update();  // the level may have waited for a member that is gone by now
  context_.hooks.on_sign_of_life();
  health_.consider_reach();
}

bool Peers::on_batch(NodeId from, const wire::PeerBatch& batch, ByteView bytes) {
  if (copies_.progress().is_copy()) return false;
  if (NodeId(batch.from()) == from && NodeId(batch.to()) == context_.self()) {
    context_.service.hear(HighWaterMarks{Watermark(batch.watermark()), Timestamp(batch.heard())});
    if (batch.founding() && !context_.is_founded()) bootstrap_.on_offer(batch);
    if (context_.shards.started()) {
      updates_.take(from, batch);
      if (batch.progress()) copies_.take_progress(view_of(batch.progress()));
      copies_.progress().on_traffic();
      addresses_.take_moved(batch);
      health_.take_health(from, batch);
      removals_.take(from, batch);
      context_.shards.receive(from, batch, bytes);
    }
  }
  // The peer takes this node for founded, so its offer was lost. It offers again after the next handshake.
  if (bootstrap_.has_founding() || batch.founding()) return true;
  SOMETIMES(founding_offer_lost);
  return false;
}

void Peers::on_node_gone(NodeId node, std::optional<uint64_t> boot) {
  // A later boot has its own connections.
  if (!boot || registry_.met(node).number == *boot) context_.disconnected(node);
}

void Peers::send_frame(NodeId node, ByteView frame) {
  Dialer* dialer = dialers_.of(node);
  if (dialer && dialer->up()) (void)dialer->send(codec::FrameKind::kPeer, frame);
}

Result<> Peers::forward(NodeId node, Token token, const Request& request) {
  if (const Handler* handler = context_.service.handlers().find(request.kind());
      handler && level() < handler->level)
    return fail(ErrorCode::kVersion, "some members do not know this request yet");
  Dialer* dialer = dialers_.of(node);
  if (!dialer || FAULT_POINT(forwarding_is_refused))
    return fail(ErrorCode::kUnavailable,
                "the partition's leader is a node that this one is not connected to");
  return dialer->requests->send(codec::FrameKind::kRequest,
                                encode(request, token, context_.service.view().watermark(),
                                       context_.service.now(), builder_));
}

PeerTable Peers::table() const {
  PeerTable table{.hello = own_hello()};
  table.hello.wall = {};
  table.hello.watermark = {};
  table.hello.progress.clear();
  for (const RosterMember& m : roster().members) {
    const Dialer* dialer = dialers_.of(m.node);
    const bool is_direct = dialer && Dialers::is_direct(*dialer);
    table.members.push_back({.node = m.node,
                             .name = m.name,
                             .address = to_string(members_.address_of(m)),
                             .is_connected = dialer && dialer->requests->up(),
                             .direct = is_direct ? std::optional(dialer->address()) : std::nullopt,
                             .is_removed = m.state == MemberState::kRemoved});
  }
  return table;
}

std::string Peers::address_of(NodeId node) const {
  const RosterMember* member = members_.member(node);
  return member != nullptr ? to_string(members_.address_of(*member)) : std::string();
}

void Peers::describe(Health& health) const {
  health_.describe(health);
  health.address = to_string(members_.advertised());
  health.held_level = context_.shards.started() && registry_.is_held() ? level().value() : 0;
  health.other_cluster = other_clusters_.conflict();
  if (would_found_again()) health.unguarded_cluster = other_clusters_.own().value();
  health.refused_copies = copies_.refused();
}

}  // namespace kahuna::node
