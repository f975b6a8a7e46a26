#include "kahuna/node/peers/member_list.h"

#include <algorithm>

namespace kahuna::node {

const Roster& MemberList::roster() const {
  static const Roster kNone;
  if (!membership_.roster().members.empty()) return membership_.roster();
  return context_.identity ? context_.identity->roster() : kNone;
}

std::vector<NodeId> MemberList::present() const {
  std::vector<NodeId> nodes;
  for (const RosterMember& m : roster().members)
    if (m.state != MemberState::kRemoved) nodes.push_back(m.node);
  return nodes;
}

Address MemberList::advertised() const {
  Address address = context_.options.listen;
  for (const Founder& f : context_.options.founders)
    if (f.name == context_.options.name) address = f.address;
  if (context_.options.founder_entry_outdated && context_.is_founded())
    address = context_.options.listen;
  if (context_.options.advertise) address = *context_.options.advertise;
  if (address.port == 0) address.port = listening_.port;
  return address;
}

std::vector<Address> MemberList::places_of(const RosterMember& member) const {
  if (member.node == context_.self()) return {advertised()};
  return whereabouts_.places(member, configured_place(member));
}

Address MemberList::address_of(const RosterMember& member) const {
  if (member.node == context_.self()) return advertised();
  return whereabouts_.address(member, configured_place(member));
}

const Address* MemberList::configured_place(const RosterMember& member) const {
  const auto& founders = context_.identity->founding()->members;
  const bool founded = std::any_of(founders.begin(), founders.end(),
                                   [&](const auto& f) { return f.node == member.node; });
  if (founded)
    for (const Founder& f : context_.options.founders)
      if (f.name == member.name) return &f.address;
  return nullptr;
}

}  // namespace kahuna::node
