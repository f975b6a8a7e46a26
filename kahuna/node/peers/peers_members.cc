// Reactions to a change of the member list: for joining, leaving and remaining nodes.
#include <algorithm>

#include "kahuna/node/peers/hello_probe.h"
#include "kahuna/node/peers/peers.h"
#include "runtime/probe.h"

namespace kahuna::node {
const Roster& Peers::roster() const {
  static const Roster kNone;
  if (!membership_.roster().members.empty()) return membership_.roster();
  return identity_ ? identity_->roster() : kNone;
}

Result<> Peers::open(Suspend suspend) {
  const Founding& founding = *identity_->founding();
  registry_.set_wants_hold(identity_->node(), options_.holds_level || progress_.holds_level());
  registry_.open(identity_->node(), identity_->boots(), encode_founding(founding), founding.level,
                 options_.limits.level_max);
  auto recorded = registry_.recorded(identity_->node());
  if (recorded && *recorded) RETURN_IF_ERROR(identity_->settle_boots(suspend, host_, **recorded));
  membership_.open(identity_->roster());
  whereabouts_.note_advertised(identity_->node(), identity_->boot().number, advertised());
  log_moves();
  update_level();
  return {};
}

void Peers::begin() {
  other_clusters_.begin();
  progress_.on_interval();
  signs_.begin(options_.sign_of_life_interval);
  update_wall();
}

void Peers::on_meta_applied() {
  membership_.update();
  update_level();
}

void Peers::update_level() {
  const SemanticLevel level = registry_.level();
  if (level <= level_) return;
  level_ = level;
  shards_.set_level(level);
  hooks_.on_peers();
}

// A removed member may still be part of a quorum, and must understand the proposed commands.
std::vector<NodeId> Peers::members() const {
  std::vector<NodeId> nodes;
  const bool lingers = host_.clock->now() < lingers_until_;
  for (const RosterMember& m : roster().members) {
    const bool serves = m.state != MemberState::kRemoved ||
                        ((lingers || arrivals_.has_node(m.node)) && !MUTANT(level_forgets_leavers));
    if (serves) nodes.push_back(m.node);
  }
  return nodes;
}

void Peers::on_roster() {
  const RosterMember* self = member(identity_->node());
  if (!self || self->state == MemberState::kRemoved)
    departure_.begin(identity_->founding()->partitions);
  hooks_.on_roster();
  log_moves();
  lingers_until_ = host_.clock->now() + kLinger;
  soon([this] {
    sync_dialers();
    for (auto& dialer : dialers_) send_member_list(*dialer);
    arrivals_.notify_of_members();
  });
}

// --- commands ---

void Peers::serve_command(Call&& call) {
  constexpr std::string_view kLevelWord = "level ", kIdentifyWord = "identify ";
  const std::string& text = call.request.argument();
  if (text.starts_with(kLevelWord))
    return service_.write_meta(call, registry_.change_hold(text.substr(kLevelWord.size())));
  if (!text.starts_with(kIdentifyWord)) return service_.write_meta(call, membership_.command(text));
  probes_.spawn("identify", [this, address = text.substr(kIdentifyWord.size()),
                             done = std::move(call.done)](Suspend s) mutable {
    const Result<std::string> found = identify(s, address);
    done(found ? Response{.answer = Answer::kDone, .value = *found}
               : Response{.error = found.error()});
  });
}

Result<std::string> Peers::identify(Suspend s, const std::string& address) {
  ASSIGN_OR_RETURN(const Address parsed, parse_address(address));
  // The handshake between members checks the certificate's name later.
  const auto hello = probe_hello(
      s, host_, parsed, [](const Hello& its, const auto&) { return static_cast<bool>(its.node); });
  if (!hello) return fail(ErrorCode::kNotFound, "no node answers at " + address);
  if (hello->founded) return std::string();
  return std::to_string(hello->node.value()) + " " + hello->name;
}

// --- leaving ---

void Peers::ask_whether_gone() {
  for (auto& dialer : dialers_) {
    if (!dialer->up()) continue;
    dialer->outbox.set_leaving();
    flush(*dialer);
  }
}

void Peers::on_leaving(NodeId node) {
  const RosterMember* leaving = member(node);
  if (!leaving || leaving->state != MemberState::kRemoved) return;  // not known here yet
  shards_.find_without(node, [this, node](const auto& gone) { send_gone(node, gone); });
}

// None: the map does not know the right neighbour yet.
static std::optional<uint64_t> generation_behind(const partition::Map& map,
                                                 const partition::Descriptor& partition) {
  if (partition.generation == 1 || partition.end.empty()) return 0;
  const partition::Descriptor* next = map.learned(map.owner_of(partition.end).id);
  if (!next || !next->contains(partition.end)) return std::nullopt;
  return next->generation;
}

// Batched by turn, since there may be thousands.
void Peers::send_gone(NodeId node, const partition::Descriptor& partition) {
  auto [at, first] = gone_.try_emplace(node);
  at->second.push_back(partition);
  if (!first) return;
  soon([this, node] {
    const auto found = gone_.extract(node);
    Dialer* dialer = dialer_of(node);
    if (found.empty() || !dialer || !dialer->up()) return;
    for (const partition::Descriptor& gone : found.mapped())
      if (const auto next = generation_behind(*service_.view().map(), gone))
        dialer->outbox.add_gone(gone, *next);
    flush(*dialer);
  });
}

// --- distributing the member list ---

// Repeated until the peer confirms the revision, since a message may be lost.
void Peers::send_member_list(Dialer& dialer) {
  if (!dialer.up() || dialer.roster >= roster().revision || FAULT_POINT(member_list_is_lost))
    return;
  dialer.outbox.set_roster(encode_roster(roster()));
  flush(dialer);
}

void Peers::resend_member_list() {
  if (MUTANT(member_list_sent_once)) return;
  for (auto& dialer : dialers_) {
    if (dialer->up() && dialer->roster < roster().revision) SOMETIMES(member_list_resent);
    send_member_list(*dialer);
  }
}

void Peers::on_member_list(NodeId from, const Roster& received) {
  membership_.heard(received);
  Dialer* dialer = dialer_of(from);
  if (!dialer || !dialer->up()) return;
  dialer->roster = std::max(dialer->roster, received.revision);
  dialer->outbox.set_roster_revision(roster().revision);
  flush(*dialer);
}

}  // namespace kahuna::node
