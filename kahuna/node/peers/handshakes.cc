#include "kahuna/node/peers/handshakes.h"

#include <algorithm>

#include "kahuna/node/auth/gate.h"
#include "kahuna/node/transport/wire_requests.h"
#include "net/codec/tls.h"
#include "runtime/probe.h"

namespace kahuna::node {

Hello PeerHandshakes::own_hello() const {
  Hello h;
  h.role = wire::Role::Node;
  if (context_.identity) h.node = context_.self();
  if (context_.identity) h.boots = context_.identity->boots();
  h.name = context_.options.name;
  h.level = context_.options.limits.level_max;
  h.watermark = context_.service.view().watermark();
  h.wall = context_.host.clock->wall();
  h.address = to_string(advertised());
  h.roster_revision = roster().revision;
  h.holds_level = context_.options.holds_level || parts_.copies.progress().holds_level();
  h.progress = parts_.copies.progress().published().summary(h.node).encode();
  if (!context_.is_founded()) return h;
  h.founded = true;
  h.cluster = context_.identity->founding()->cluster;
  for (const RosterMember& m : roster().members)
    if (m.state != MemberState::kRemoved)
      h.members.push_back({m.node, m.name, to_string(parts_.members.address_of(m))});
  return h;
}

Hello PeerHandshakes::greeting(const Dialer& dialer) const {
  Hello hello = own_hello();
  if (dialer.for_requests()) hello.role = wire::Role::Forwarder;
  return hello;
}

Result<> PeerHandshakes::validate_certificate(const Hello& hello,
                                              const codec::FrameConnection& connection) {
  return context_.service.gate().authenticate_node(hello, connection, own_hello().members);
}

Result<> PeerHandshakes::validate(const Hello& hello) const {
  if (!context_.identity || hello.node == context_.self() || !hello.node)
    return fail(ErrorCode::kInvalid, "a node cannot be its own peer");
  const auto& founding = context_.identity->founding();
  if (parts_.other_clusters.is_foreign(hello))
    return fail(
        ErrorCode::kWrongCluster,
        "node '" + hello.name + "' belongs to another cluster; check --founders and --data");
  if (founding && !parts_.members.member(hello.node)) {
    if (hello.roster_revision > roster().revision)
      return fail(ErrorCode::kUnavailable,
                  "node '" + hello.name + "' has a newer member list than this node");
    SOMETIMES(stranger_refused);
    return fail(ErrorCode::kRemoved,
                "node '" + hello.name +
                    "' is not a member of this cluster: its data directory is new, or it "
                    "was removed long ago; a lost directory cannot rejoin under its old name: "
                    "'kahuna members "
                    "remove' the member that had it, then start this node on an empty directory "
                    "with --join");
  }
  RETURN_IF_ERROR(parts_.releases.validate(hello));
  if (!founding && context_.options.cluster && !hello.founded)
    return fail(ErrorCode::kWrongCluster, "node '" + context_.options.name +
                                              "' has --cluster-id, so it founds no new cluster");
  if (!founding && context_.options.joins) {
    if (hello.founded) return {};
    return fail(ErrorCode::kWrongCluster, "node '" + context_.options.name +
                                              "' waits to join a cluster, and '" + hello.name +
                                              "' is in none");
  }
  if (!founding && std::none_of(context_.options.founders.begin(), context_.options.founders.end(),
                                [&](const Founder& f) { return f.name == hello.name; }))
    return fail(ErrorCode::kWrongCluster,
                "node '" + hello.name + "' is not among this node's --founders");
  Result<> validated = context_.registry.judge(hello.node, hello.name, hello.boots);
  RETURN_IF_ERROR(parts_.copies.check_counters(hello));
  return validated;
}

Result<> PeerHandshakes::admit_from(const Hello& hello, const Dialer* dialer) {
  if (parts_.copies.progress().is_copy())
    return fail(ErrorCode::kUnavailable, earlier_copy(context_.options.name).text);
  if (parts_.other_clusters.is_foreign(hello)) return fail(parts_.other_clusters.refuse(hello));
  parts_.copies.revoke_exposed(hello);
  if (Result<> valid = validate(hello); !valid) {
    if (valid.error().code == ErrorCode::kRolledBack) parts_.copies.report_copy(hello);
    if (valid.error().code == ErrorCode::kVersion) parts_.releases.report(hello, valid.error());
    return valid;
  }
  RETURN_IF_ERROR(parts_.bootstrap.check_level(hello));
  return parts_.copies.admit(hello, dialer);
}

bool PeerHandshakes::has_newer_members(const Hello& hello) const {
  if (!context_.shards.started() || hello.role != wire::Role::Node) return false;
  return hello.cluster == context_.identity->founding()->cluster &&
         !parts_.members.member(hello.node) && hello.roster_revision > roster().revision;
}

void PeerHandshakes::observe(const Hello& hello) {
  if (hello.role != wire::Role::Client && hello.wall.nanos() > 0)
    parts_.health.observe_clock(hello.node, hello.wall);
  if (hello.role != wire::Role::Client || context_.service.credible(hello.watermark))
    context_.service.hear(hello.watermark);
}

void PeerHandshakes::on_node_connected(const Hello& hello) {
  const RosterMember* peer = parts_.members.member(hello.node);
  if (hello.role == wire::Role::Node && context_.shards.started() && peer) {
    // It may be behind, or leaving and long forgotten.
    Dialer* dialer = parts_.dialers.of(hello.node);
    if (dialer) {
      dialer->roster = std::max(dialer->roster, hello.roster_revision);
      parts_.updates.send_member_list(*dialer);
    } else if (peer->state == MemberState::kRemoved) {
      context_.soon([this] { parts_.dialers.sync(); });
    }
  }
  // Record a new boot only on the connection whose end signals the end of the earlier boot.
  if (hello.role == wire::Role::Node) parts_.copies.accept_boot(hello);
  parts_.addresses.note_address(hello, nullptr);
  for (const auto& dialer : parts_.dialers.all())
    if (dialer->member == hello.node && hello.role == wire::Role::Node) dialer->retry_now();
}

// The relay is no open proxy: both ends must be members.
void PeerHandshakes::on_relay_request(codec::FrameConnection& connection, ByteView payload) {
  const Result<RelayRequest> request = decode_relay_request(payload);
  if (!request || !context_.shards.started() || request->sender.role == wire::Role::Client) return;
  if (!validate_certificate(request->sender, connection) || !validate(request->sender)) return;
  const Dialer* target = parts_.dialers.of(request->target);
  if (target && Dialers::is_direct(*target))
    parts_.relays.open(connection.release(), target->address());
}

Result<> PeerHandshakes::on_greeted(Dialer& dialer, const Hello& hello) {
  RETURN_IF_ERROR(admit_from(hello, &dialer));
  // An answer through a relay does not prove the dialer's address.
  const Dialer* direct = dialer.relay().empty() ? &dialer : nullptr;
  if (hello.role != wire::Role::Node || hello.name != dialer.name()) {
    parts_.addresses.note_address(hello, direct);
    return fail(ErrorCode::kWrongCluster, "the node at " + to_string(dialer.address()) + " is '" +
                                              hello.name + "', not '" + dialer.name() + "'");
  }
  if (dialer.member && dialer.member != hello.node)
    return fail(ErrorCode::kWrongCluster,
                "node '" + hello.name + "' has another id than this cluster's member of that name");
  dialer.node = hello.node;
  dialer.level = hello.level;
  dialer.roster = hello.roster_revision;
  parts_.health.bound_clock(hello.node, hello.wall, dialer.handshake_began());
  observe(hello);
  if (!dialer.for_requests()) parts_.copies.accept_boot(hello);
  parts_.addresses.note_address(hello, direct);
  context_.hooks.on_peers();
  if (dialer.for_requests()) return {};
  parts_.dialers.log_route(dialer);
  parts_.bootstrap.on_answer(hello);
  // The dialer counts as up only after this returns.
  context_.soon([this, name = dialer.name(), founded = hello.founded] {
    for (auto& d : parts_.dialers.all()) {
      if (d->name() != name || !d->up()) continue;
      if (!founded) parts_.bootstrap.offer_founding(*d);
      if (founded) parts_.updates.send_member_list(*d);
      parts_.addresses.send_moved(*d);
    }
    parts_.bootstrap.consider_founding();
  });
  return {};
}

void PeerHandshakes::on_refused(Dialer& dialer, const Hello& hello) {
  if (dialer.for_requests()) return;
  if (parts_.other_clusters.is_foreign(hello)) return parts_.other_clusters.on_refused(hello);
  if (hello.refused_code == ErrorCode::kRemoved && !context_.is_founded())
    return parts_.bootstrap.join_existing_cluster(hello);
  // A refusal also shows which boot answers at the address.
  if (hello.refused_code == ErrorCode::kInUse) (void)admit_from(hello, &dialer);
  if (parts_.copies.progress().stop_if_disproved(BootCounters::decode(hello.progress))) return;
  // The word of a copy stops no member.
  if (const Result<> valid = validate(hello);
      !valid && valid.error().code == ErrorCode::kRolledBack)
    return;
  // The others remember what this directory has forgotten, or know of its removal.
  const bool knows = hello.roster_revision >= roster().revision;
  if (hello.refused_code == ErrorCode::kRolledBack ||
      (hello.refused_code == ErrorCode::kRemoved && knows))
    context_.hooks.stop({hello.refused_code, hello.refused});
}

void PeerHandshakes::on_response(Dialer& /*dialer*/, ByteView payload) {
  if (const wire::Response* response = decode_response(payload))
    context_.service.on_response(response->id(), Watermark(response->watermark()),
                                 to_response(*response));
}

std::unique_ptr<Stream> PeerHandshakes::secure(std::unique_ptr<Stream> stream) {
  if (!context_.options.security.tls) return stream;
  return tls::as_client(context_.host, std::move(stream), *context_.options.security.tls,
                        std::nullopt);
}

}  // namespace kahuna::node
