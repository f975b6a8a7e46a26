// The handshake between nodes, and the handling of their batches.
#include <algorithm>

#include "kahuna/node/auth/gate.h"
#include "kahuna/node/peers/peers.h"
#include "runtime/probe.h"

namespace kahuna::node {

Hello Peers::own_hello() const {
  Hello h;
  h.role = wire::Role::Node;
  if (identity_) h.node = identity_->node();
  if (identity_) h.boots = identity_->boots();
  h.name = options_.name;
  h.level = options_.limits.level_max;
  h.watermark = service_.view().watermark();
  h.wall = host_.clock->wall();
  h.address = to_string(advertised());
  h.roster_revision = roster().revision;
  h.holds_level = options_.holds_level || progress_.holds_level();
  h.progress = progress_.published().summary(h.node).encode();
  if (!is_founded()) return h;
  h.founded = true;
  h.cluster = identity_->founding()->cluster;
  for (const RosterMember& m : roster().members)
    if (m.state != MemberState::kRemoved)
      h.members.push_back({m.node, m.name, to_string(address_of(m))});
  return h;
}

Hello Peers::greeting(const Dialer& dialer) const {
  Hello hello = own_hello();
  if (dialer.for_requests()) hello.role = wire::Role::Forwarder;
  return hello;
}

Result<> Peers::validate_certificate(const Hello& hello, const codec::FrameConnection& connection) {
  return service_.gate().authenticate_node(hello, connection, own_hello().members);
}

Result<> Peers::validate(const Hello& hello) const {
  if (!identity_ || hello.node == identity_->node() || !hello.node)
    return fail(ErrorCode::kInvalid, "a node cannot be its own peer");
  const auto& founding = identity_->founding();
  if (other_clusters_.is_foreign(hello))
    return fail(
        ErrorCode::kWrongCluster,
        "node '" + hello.name + "' belongs to another cluster; check --founders and --data");
  if (founding && !member(hello.node)) {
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
  if (const SemanticLevel level = registry_.level(); founding && hello.level < level) {
    SOMETIMES(older_program_refused);
    return fail(ErrorCode::kVersion,
                "node '" + hello.name +
                    "' runs a version that is too old for this cluster: it knows level " +
                    std::to_string(hello.level.value()) + ", and the cluster is at " +
                    std::to_string(level.value()) + "; start it with a newer one");
  }
  if (!founding && options_.cluster && !hello.founded)
    return fail(ErrorCode::kWrongCluster,
                "node '" + options_.name + "' has --cluster-id, so it founds no new cluster");
  if (!founding && options_.joins) {
    if (hello.founded) return {};
    return fail(ErrorCode::kWrongCluster, "node '" + options_.name +
                                              "' waits to join a cluster, and '" + hello.name +
                                              "' is in none");
  }
  if (!founding && std::none_of(options_.founders.begin(), options_.founders.end(),
                                [&](const Founder& f) { return f.name == hello.name; }))
    return fail(ErrorCode::kWrongCluster,
                "node '" + hello.name + "' is not among this node's --founders");
  Result<> validated = registry_.judge(hello.node, hello.name, hello.boots);
  const BootCounters ended = BootCounters::decode(hello.progress).ended(hello.node);
  if (!progress_.published().disproves(ended, hello.node)) return validated;
  SOMETIMES(copy_of_a_running_node_refused);
  return fail(earlier_copy(hello.name));
}

bool Peers::has_newer_members(const Hello& hello) const {
  if (!shards_.started() || hello.role != wire::Role::Node || MUTANT(strangers_bring_no_news))
    return false;
  return hello.cluster == identity_->founding()->cluster && !member(hello.node) &&
         hello.roster_revision > roster().revision;
}

CountedPtr<MemoryBudget> Peers::budget() const {
  return service_.budget();
}

void Peers::observe(const Hello& hello) {
  if (hello.role != wire::Role::Client && hello.wall.nanos() > 0) {
    clocks_.observe(hello.node, hello.wall, host_.clock->now());
    update_wall();
  }
  if (hello.role != wire::Role::Client || service_.credible(hello.watermark))
    service_.hear(hello.watermark);
}

// --- incoming connections ---

// A member list is a copy of committed state, so any node may bring it. A stranger's other messages are ignored until
// it reconnects as a member.
bool Peers::on_stranger_batch(const wire::PeerBatch& batch) {
  const bool known = member(NodeId(batch.from())) && !MUTANT(strangers_stay_strangers);
  if (known && !batch.roster()) SOMETIMES(stranger_is_a_member_by_now);
  if (!batch.roster()) return !known;
  const auto received = decode_roster(as_bytes(view_of(batch.roster())));
  if (!received || received->revision <= roster().revision) return false;
  SOMETIMES(stranger_brings_news_of_members);
  membership_.heard(*received);
  return false;  // it reconnects; the list may have been lost, or come from others
}

void Peers::on_node_connected(const Hello& hello) {
  const RosterMember* peer = member(hello.node);
  if (hello.role == wire::Role::Node && shards_.started() && peer) {
    // It may be behind, or leaving and long forgotten.
    Dialer* dialer = dialer_of(hello.node);
    if (dialer) {
      dialer->roster = std::max(dialer->roster, hello.roster_revision);
      send_member_list(*dialer);
    } else if (peer->state == MemberState::kRemoved) {
      soon([this] { sync_dialers(); });
    }
  }
  // Record a new boot only on the connection whose end signals the end of the earlier boot.
  if (hello.role == wire::Role::Node) accept_boot(hello);
  note_address(hello, nullptr);
  for (const auto& dialer : dialers_)
    if (dialer->member == hello.node && hello.role == wire::Role::Node) dialer->retry_now();
}

void Peers::on_node_gone(NodeId node, std::optional<uint64_t> boot) {
  // A later boot has its own connections.
  if (!boot || registry_.met(node).number == *boot) disconnected(node);
}

bool Peers::on_batch(NodeId from, const wire::PeerBatch& batch, ByteView bytes) {
  if (progress_.is_copy()) return false;
  if (NodeId(batch.from()) == from && NodeId(batch.to()) == identity_->node()) {
    service_.hear(HighWaterMarks{Watermark(batch.watermark()), Timestamp(batch.heard())});
    if (batch.founding() && !is_founded()) on_offer(batch);
    if (shards_.started()) {
      if (batch.roster())
        if (auto received = decode_roster(as_bytes(view_of(batch.roster()))))
          on_member_list(from, *received);
      if (Dialer* dialer = dialer_of(from); dialer && batch.roster_revision() >= 0)
        dialer->roster = std::max(dialer->roster, Revision(batch.roster_revision()));
      if (batch.progress()) take_progress(view_of(batch.progress()));
      progress_.on_traffic();
      take_moved(batch);
      take_health(from, batch);
      if (batch.leaving()) on_leaving(from);
      if (batch.gone())
        for (uint64_t id : *batch.gone()) departure_.heard(PartitionId(id));
      for (const wire::Span* span : all(batch.gone_spans()))
        departure_.heard({text_of(span->start()), text_of(span->end()), span->generation(),
                          span->next_generation()});
      shards_.receive(from, batch, bytes);
    }
  }
  // The peer takes this node for founded, so its offer was lost. It offers again after the next handshake.
  if (is_founded() || founding_now_ || batch.founding()) return true;
  SOMETIMES(founding_offer_lost);
  return false;
}

// --- outgoing connections ---

Result<> Peers::on_greeted(Dialer& dialer, const Hello& hello) {
  RETURN_IF_ERROR(admit_from(hello, &dialer));
  // An answer through a relay does not prove the dialer's address.
  const Dialer* direct = dialer.relay().empty() ? &dialer : nullptr;
  if (hello.role != wire::Role::Node || hello.name != dialer.name()) {
    note_address(hello, direct);
    return fail(ErrorCode::kWrongCluster, "the node at " + to_string(dialer.address()) + " is '" +
                                              hello.name + "', not '" + dialer.name() + "'");
  }
  if (dialer.member && dialer.member != hello.node)
    return fail(ErrorCode::kWrongCluster,
                "node '" + hello.name + "' has another id than this cluster's member of that name");
  dialer.node = hello.node;
  dialer.level = hello.level;
  dialer.roster = hello.roster_revision;
  observe(hello);
  if (!dialer.for_requests()) accept_boot(hello);
  note_address(hello, direct);
  hooks_.on_peers();
  if (dialer.for_requests()) return {};
  log_route(dialer);
  cluster_exists_ |= hello.founded;
  // The dialer counts as up only after this returns.
  soon([this, name = dialer.name(), founded = hello.founded] {
    for (auto& d : dialers_) {
      if (d->name() != name || !d->up()) continue;
      if (!founded && !MUTANT(founding_offered_once)) offer_founding(*d);
      if (founded) send_member_list(*d);
      send_moved(*d);
    }
    consider_founding();
  });
  return {};
}

void Peers::on_refused(Dialer& dialer, const Hello& hello) {
  if (dialer.for_requests()) return;
  if (other_clusters_.is_foreign(hello)) return other_clusters_.on_refused(hello);
  if (hello.refused_code == ErrorCode::kRemoved && !is_founded())
    return join_existing_cluster(hello);
  // A refusal also shows which boot answers at the address.
  if (hello.refused_code == ErrorCode::kInUse) (void)admit_from(hello, &dialer);
  if (progress_.stop_if_disproved(BootCounters::decode(hello.progress))) return;
  // The word of a copy stops no member.
  if (const Result<> valid = validate(hello);
      !valid && valid.error().code == ErrorCode::kRolledBack)
    return;
  // The others remember what this directory has forgotten, or know of its removal.
  const bool knows = hello.roster_revision >= roster().revision;
  if (hello.refused_code == ErrorCode::kRolledBack ||
      (hello.refused_code == ErrorCode::kRemoved && knows))
    hooks_.stop({hello.refused_code, hello.refused});
}

}  // namespace kahuna::node
