#include "kahuna/node/cluster/whereabouts.h"

#include <algorithm>

#include "runtime/address.h"

namespace kahuna::node {

bool is_nowhere(const Address& address) {
  return address.port == 0 || is_wildcard(address.host);
}

void Whereabouts::heard(NodeId node, uint64_t boot, const Address& address) {
  if (is_nowhere(address)) return;
  Told& told = told_[node];
  if (boot > told.boot) told = {boot, address, false};
}

void Whereabouts::found(NodeId node, uint64_t boot, const Address& address) {
  heard(node, boot, address);
  const auto at = told_.find(node);
  if (at == told_.end() || at->second.boot != boot || at->second.address != address) return;
  at->second.found = true;
}

const Address* Whereabouts::told(NodeId node) const {
  const auto at = told_.find(node);
  return at == told_.end() ? nullptr : &at->second.address;
}

const Whereabouts::Told* Whereabouts::news(const RosterMember& member) const {
  const auto at = told_.find(member.node);
  if (at == told_.end() || at->second.boot <= member.address_boot) return nullptr;
  return at->second.address == member.address ? nullptr : &at->second;
}

std::vector<RosterMember> Whereabouts::news(const Roster& roster) const {
  std::vector<RosterMember> all;
  for (const RosterMember& member : roster.members) {
    const Told* told = member.state == MemberState::kRemoved ? nullptr : news(member);
    if (!told || !told->found) continue;
    all.push_back(member);
    all.back().address = told->address;
    all.back().address_boot = told->boot;
  }
  return all;
}

Address Whereabouts::address(const RosterMember& member, const Address* configured) const {
  if (const Told* told = news(member); told && told->found) return told->address;
  return configured && member.address_boot == 0 ? *configured : member.address;
}

std::vector<Address> Whereabouts::places(const RosterMember& member,
                                         const Address* configured) const {
  std::vector<Address> all;
  const auto add = [&](const Address& address) {
    if (is_nowhere(address)) return;
    if (std::find(all.begin(), all.end(), address) == all.end()) all.push_back(address);
  };
  if (const Told* told = news(member)) add(told->address);
  // The flags are older than what the member has told since, and newer than the founding.
  if (member.address_boot > 0 || !configured) add(member.address);
  if (configured) add(*configured);
  if (const auto hint = hints_.find(member.node); hint != hints_.end()) add(hint->second);
  if (all.empty()) all.push_back(member.address);
  return all;
}

}  // namespace kahuna::node
