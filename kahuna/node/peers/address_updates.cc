#include "kahuna/node/peers/address_updates.h"

#include <algorithm>

#include "runtime/probe.h"

namespace kahuna::node {

void AddressUpdates::note_address(const Hello& hello, const Dialer* dialer) {
  const auto announced = parse_address(hello.address);
  if (!announced) return;
  const uint64_t boot = hello.boots.back().number;
  // Only an accepted boot can be revoked with its address (README.md, CPY4).
  if (context_.registry.met(hello.node).number != boot) return;
  update_places(hello.node, [&] {
    whereabouts_.forget_after(hello.node, boot);
    whereabouts_.note_advertised(hello.node, boot, *announced);
    if (dialer && dialer->address() == *announced) whereabouts_.found(hello.node, boot, *announced);
  });
}

void AddressUpdates::take_moved(const wire::PeerBatch& batch) {
  if (!batch.moved()) return;
  for (const wire::Member* m : *batch.moved()) {
    const auto address = parse_address(m->address() ? m->address()->string_view() : "");
    if (!address) continue;
    const NodeId node(m->node());
    // The sender may have met a clone.
    if (const Dialer* dialer = dialers_.of(node);
        dialer && dialer->up() && context_.registry.met(node).number != m->boot())
      continue;
    update_places(node, [&] { whereabouts_.found(node, m->boot(), *address); });
  }
}

template <class Update>
void AddressUpdates::update_places(NodeId node, Update update) {
  const RosterMember* member = context_.shards.started() ? members_.member(node) : nullptr;
  if (!member) return update();
  const std::vector<Address> places = members_.places_of(*member);
  const size_t moves = whereabouts_.moves(members_.roster()).size();
  update();
  log_moves();
  if (places == members_.places_of(*member) &&
      moves == whereabouts_.moves(members_.roster()).size())
    return;
  context_.soon([this] {
    dialers_.sync();
    for (auto& dialer : dialers_.all()) send_moved(*dialer);
    context_.registry.update();
  });
}

void AddressUpdates::log_moves() {
  context_.hooks.on_peers();
  for (const RosterMember& member : members_.roster().members) {
    const Address address = members_.address_of(member);
    const auto [last, first] = last_places_.try_emplace(member.node, address);
    if (first || last->second == address) continue;
    const Address before = std::exchange(last->second, address);
    if (member.node == context_.self()) continue;
    SOMETIMES(member_found_elsewhere);
    if (context_.options.on_moved)
      context_.options.on_moved("member '" + member.name + "' is at " + to_string(address) +
                                " now, not at " + to_string(before));
  }
}

void AddressUpdates::send_moved(Dialer& dialer) {
  if (!dialer.up() || !context_.is_founded()) return;
  std::vector<RosterMember> moves = whereabouts_.moves(members_.roster());
  if (moves.empty()) return;
  dialer.outbox.set_moved(std::move(moves));
  dialers_.flush(dialer);
}

std::vector<RosterMember> AddressUpdates::accepted_moves() const {
  std::vector<RosterMember> moves = whereabouts_.moves(members_.roster());
  // Another member may have reported a clone.
  std::erase_if(moves, [&](const RosterMember& moved) {
    return context_.registry.met(moved.node).number < moved.address_boot;
  });
  return moves;
}

void AddressUpdates::take_hints(const std::vector<HelloMember>& members) {
  for (const HelloMember& m : members)
    if (auto address = parse_address(m.address); address && !is_nowhere(*address))
      whereabouts_.hint(m.node, *address);
  if (context_.shards.started()) dialers_.sync();
}

}  // namespace kahuna::node
