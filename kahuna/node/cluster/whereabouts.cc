#include "kahuna/node/cluster/whereabouts.h"

#include <algorithm>

#include "runtime/address.h"

namespace kahuna::node {

bool is_nowhere(const Address& address) {
  return address.port == 0 || is_wildcard(address.host);
}

void Whereabouts::note_advertised(NodeId node, uint64_t boot, const Address& address) {
  if (is_nowhere(address)) return;
  Advertised& entry = advertised_[node];
  if (boot > entry.boot) entry = {boot, address, false};
}

void Whereabouts::found(NodeId node, uint64_t boot, const Address& address) {
  note_advertised(node, boot, address);
  const auto at = advertised_.find(node);
  if (at == advertised_.end() || at->second.boot != boot || at->second.address != address) return;
  at->second.found = true;
}

void Whereabouts::forget_after(NodeId node, uint64_t boot) {
  const auto at = advertised_.find(node);
  if (at != advertised_.end() && at->second.boot > boot) advertised_.erase(at);
}

const Address* Whereabouts::advertised(NodeId node) const {
  const auto at = advertised_.find(node);
  return at == advertised_.end() ? nullptr : &at->second.address;
}

const Whereabouts::Advertised* Whereabouts::unrecorded(const RosterMember& member) const {
  const auto at = advertised_.find(member.node);
  if (at == advertised_.end() || at->second.boot <= member.address_boot) return nullptr;
  return at->second.address == member.address ? nullptr : &at->second;
}

std::vector<RosterMember> Whereabouts::moves(const Roster& member_list) const {
  std::vector<RosterMember> all;
  for (const RosterMember& member : member_list.members) {
    const Advertised* entry = member.state == MemberState::kRemoved ? nullptr : unrecorded(member);
    if (!entry || !entry->found) continue;
    all.push_back(member);
    all.back().address = entry->address;
    all.back().address_boot = entry->boot;
  }
  return all;
}

Address Whereabouts::address(const RosterMember& member, const Address* configured) const {
  if (const Advertised* entry = unrecorded(member); entry && entry->found) return entry->address;
  return configured && member.address_boot == 0 ? *configured : member.address;
}

std::vector<Address> Whereabouts::places(const RosterMember& member,
                                         const Address* configured) const {
  std::vector<Address> all;
  const auto add = [&](const Address& address) {
    if (is_nowhere(address)) return;
    if (std::find(all.begin(), all.end(), address) == all.end()) all.push_back(address);
  };
  if (const Advertised* entry = unrecorded(member)) add(entry->address);
  // The flags are newer than the founding, and older than any address that the member has advertised since.
  if (member.address_boot > 0 || !configured) add(member.address);
  if (configured) add(*configured);
  if (const auto hint = hints_.find(member.node); hint != hints_.end()) add(hint->second);
  if (all.empty()) all.push_back(member.address);
  return all;
}

}  // namespace kahuna::node
