// The addresses of the members, and the propagation of a changed address (cluster/whereabouts.h).
#include <algorithm>

#include "kahuna/node/peers/peers.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

// Connections break and come back, so only a lasting outage is logged.
constexpr Duration kCutOffAfter = Duration::seconds(10);

}  // namespace

Address Peers::advertised() const {
  Address address = options_.listen;
  for (const Founder& f : options_.founders)
    if (f.name == options_.name) address = f.address;
  if (options_.founder_entry_outdated && is_founded()) address = options_.listen;
  if (options_.advertise) address = *options_.advertise;
  if (address.port == 0) address.port = listening_.port;
  return address;
}

void Peers::note_address(const Hello& hello, const Dialer* dialer) {
  const auto announced = parse_address(hello.address);
  if (!announced || MUTANT(moved_members_stay_where_they_were)) return;
  const uint64_t boot = hello.boots.back().number;
  // Only an accepted boot can be revoked with its address (README.md, CPY4).
  if (registry_.met(hello.node).number != boot) return;
  update_places(hello.node, [&] {
    whereabouts_.forget_after(hello.node, boot);
    whereabouts_.note_advertised(hello.node, boot, *announced);
    if (dialer && dialer->address() == *announced) whereabouts_.found(hello.node, boot, *announced);
  });
}

void Peers::take_moved(const wire::PeerBatch& batch) {
  if (!batch.moved() || MUTANT(moved_members_notify_peers_only)) return;
  for (const wire::Member* m : *batch.moved()) {
    const auto address = parse_address(m->address() ? m->address()->string_view() : "");
    if (!address) continue;
    const NodeId node(m->node());
    // The sender may have met a clone.
    if (const Dialer* dialer = dialer_of(node);
        dialer && dialer->up() && registry_.met(node).number != m->boot())
      continue;
    update_places(node, [&] { whereabouts_.found(node, m->boot(), *address); });
  }
}

template <class Update>
void Peers::update_places(NodeId node, Update update) {
  const RosterMember* member = shards_.started() ? this->member(node) : nullptr;
  if (!member) return update();
  const std::vector<Address> places = places_of(*member);
  const size_t moves = whereabouts_.moves(roster()).size();
  update();
  log_moves();
  if (places == places_of(*member) && moves == whereabouts_.moves(roster()).size()) return;
  soon([this] {
    sync_dialers();
    for (auto& dialer : dialers_) send_moved(*dialer);
    registry_.update();
  });
}

void Peers::log_moves() {
  hooks_.on_peers();
  for (const RosterMember& member : roster().members) {
    const Address address = address_of(member);
    const auto [last, first] = last_places_.try_emplace(member.node, address);
    if (first || last->second == address) continue;
    const Address before = std::exchange(last->second, address);
    if (member.node == identity_->node()) continue;
    SOMETIMES(member_found_elsewhere);
    if (options_.on_moved)
      options_.on_moved("member '" + member.name + "' is at " + to_string(address) +
                        " now, not at " + to_string(before));
  }
}

void Peers::send_moved(Dialer& dialer) {
  if (!dialer.up() || !is_founded()) return;
  std::vector<RosterMember> moves = whereabouts_.moves(roster());
  if (moves.empty()) return;
  dialer.outbox.set_moved(std::move(moves));
  flush(dialer);
}

Result<std::optional<partition::Command>> Peers::record_moved() {
  std::vector<RosterMember> moves = whereabouts_.moves(roster());
  // Another member may have reported a clone.
  std::erase_if(moves, [&](const RosterMember& moved) {
    return registry_.met(moved.node).number < moved.address_boot;
  });
  if (moves.empty()) return std::nullopt;
  return membership_.command(moves);
}

void Peers::on_members_told(const std::vector<HelloMember>& members) {
  for (const HelloMember& m : members)
    if (auto address = parse_address(m.address); address && !is_nowhere(*address))
      whereabouts_.hint(m.node, *address);
  if (shards_.started()) sync_dialers();
}

std::vector<Address> Peers::places_of(const RosterMember& member) const {
  if (member.node == identity_->node()) return {advertised()};
  return whereabouts_.places(member, configured_place(member));
}

Address Peers::address_of(const RosterMember& member) const {
  if (member.node == identity_->node()) return advertised();
  return whereabouts_.address(member, configured_place(member));
}

const Address* Peers::configured_place(const RosterMember& member) const {
  const auto& founders = identity_->founding()->members;
  const bool founded = std::any_of(founders.begin(), founders.end(),
                                   [&](const auto& f) { return f.node == member.node; });
  if (founded)
    for (const Founder& f : options_.founders)
      if (f.name == member.name) return &f.address;
  return nullptr;
}

void Peers::consider_reach() {
  if (!shards_.started() || !options_.on_cut_off) return;
  size_t voters = 0, reached = 0;
  std::string why;
  for (const RosterMember& m : roster().members) {
    if (m.state != MemberState::kVoter) continue;
    ++voters;
    const Dialer* dialer = dialer_of(m.node);
    if (m.node == identity_->node() || (dialer && dialer->up())) {
      ++reached;
      continue;
    }
    const auto at = std::find_if(dialers_.begin(), dialers_.end(),
                                 [&](const auto& d) { return d->member == m.node; });
    if (at == dialers_.end()) continue;
    why += (why.empty() ? "" : "; ") + m.name + " at " + to_string((*at)->address()) + ": " +
           ((*at)->trouble().empty() ? "no answer yet" : (*at)->trouble());
  }
  const Time now = host_.clock->now();
  if (2 * reached > voters) {
    unreached_since_.reset();
    if (std::exchange(cut_off_, false)) options_.on_cut_off("");
    return;
  }
  if (!unreached_since_) unreached_since_ = now;
  if (cut_off_ || now - *unreached_since_ < kCutOffAfter) return;
  cut_off_ = true;
  options_.on_cut_off(why);
}

}  // namespace kahuna::node
