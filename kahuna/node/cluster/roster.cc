#include "kahuna/node/cluster/roster.h"

#include <algorithm>
#include <charconv>

#include "kahuna/node/api/meta.h"

namespace kahuna::node {
namespace {

constexpr size_t kWordsMax = 5;

// The words of a wish; empty when there are too many.
std::vector<std::string> words_of(std::string_view wish) {
  std::vector<std::string> words;
  while (!wish.empty()) {
    const size_t end = std::min(wish.find(' '), wish.size());
    words.emplace_back(wish.substr(0, end));
    wish.remove_prefix(std::min(end + 1, wish.size()));
  }
  if (words.size() > kWordsMax) words.clear();
  return words;
}

std::optional<NodeId> node_in(const std::string& word) {
  uint64_t value = 0;
  auto [end, error] = std::from_chars(word.data(), word.data() + word.size(), value);
  if (error != std::errc() || end != word.data() + word.size()) return std::nullopt;
  return NodeId(value);
}

size_t count(const Roster& roster, MemberState state) {
  return static_cast<size_t>(
      std::count_if(roster.members.begin(), roster.members.end(),
                    [&](const RosterMember& m) { return m.state == state; }));
}

// Of those who have or had the name: the member, or else the one removed last.
const RosterMember* find_wished(const Roster& roster, std::string_view name) {
  const RosterMember* member = find_member(roster, name);
  for (const RosterMember& m : roster.members)
    if (m.name == name && (!member || member->state == MemberState::kRemoved)) member = &m;
  return member;
}

Error no_such_wish() {
  return {ErrorCode::kInvalid, "unknown membership command; this server is older than its client"};
}

Result<std::optional<Roster>> join(const Roster& roster, const std::vector<std::string>& words) {
  if (words.size() != 5 || (words[4] != "voter" && words[4] != "learner"))
    return fail(no_such_wish());
  const auto node = node_in(words[1]);
  auto address = parse_address(words[3]);
  if (!node || !*node || !valid_name(words[2]) || !address)
    return fail(ErrorCode::kInvalid, "a node that joins needs a name and an address");
  if (const RosterMember* member = find_member(roster, *node)) {
    if (member->state == MemberState::kRemoved) return fail(was_removed(member->name));
    return std::nullopt;
  }
  if (const RosterMember* other = find_member(roster, words[2]))
    return fail(ErrorCode::kInvalid,
                "this cluster has a member '" + words[2] + "' at " + to_string(other->address) +
                    " with another data directory: mount its volume or fix --data; "
                    "if that directory is lost, run 'kahuna members remove " +
                    words[2] + "' first; a further node needs another --name");
  for (const RosterMember& other : roster.members)
    if (other.state != MemberState::kRemoved && other.address == *address)
      return fail(ErrorCode::kInvalid, "member '" + other.name + "' has the address " + words[3] +
                                           "; remove it first, or choose another --listen");
  const size_t present = count(roster, MemberState::kVoter) + count(roster, MemberState::kLearner);
  if (present >= kNodesMax)
    return fail(ErrorCode::kInvalid,
                "this cluster has " + std::to_string(present) + " members, and may have no more");
  Roster next = roster;
  next.members.push_back({*node, words[2], std::move(*address), 1,
                          words[4] == "voter" ? MemberState::kVoter : MemberState::kLearner});
  return next;
}

}  // namespace

Error was_removed(std::string_view name) {
  return {ErrorCode::kRemoved, "node '" + std::string(name) +
                                   "' was removed from the cluster; its data directory cannot be "
                                   "reused: to rejoin, start it on an empty one with --join"};
}

const RosterMember* find_member(const Roster& roster, NodeId node) {
  for (const RosterMember& m : roster.members)
    if (m.node == node) return &m;
  return nullptr;
}

const RosterMember* find_member(const Roster& roster, std::string_view name) {
  for (const RosterMember& m : roster.members)
    if (m.state != MemberState::kRemoved && m.name == name) return &m;
  return nullptr;
}

Roster founded_roster(const Founding& founding) {
  Roster roster;
  for (const FoundingMember& m : founding.members)
    roster.members.push_back({m.node, m.name, m.address, m.incarnation, MemberState::kVoter});
  return roster;
}

Wanted wanted_by(const Roster& roster) {
  Wanted wanted;
  for (const RosterMember& m : roster.members) {
    if (m.state == MemberState::kRemoved) continue;
    const bool learns =
        m.state == MemberState::kLearner || wanted.voters.size() == raft::kVotersMax;
    (learns ? wanted.learners : wanted.voters).push_back({m.node, m.incarnation});
  }
  std::sort(wanted.voters.begin(), wanted.voters.end());
  std::sort(wanted.learners.begin(), wanted.learners.end());
  return wanted;
}

Wanted wanted_by(const Roster& roster, PartitionId partition, const std::vector<NodeId>& nodes) {
  if (nodes.empty()) return wanted_by(roster);
  Wanted wanted;
  std::vector<ReplicaId> others;
  for (const RosterMember& m : roster.members) {
    if (m.state == MemberState::kRemoved) continue;
    const bool is_named = std::find(nodes.begin(), nodes.end(), m.node) != nodes.end();
    (m.state == MemberState::kLearner ? wanted.learners : is_named ? wanted.voters : others)
        .push_back({m.node, m.incarnation});
  }
  while (wanted.voters.size() < nodes.size() && !others.empty()) {
    const auto stand_in = others.begin() + ptrdiff_t(partition.value() % others.size());
    wanted.voters.push_back(*stand_in);
    others.erase(stand_in);
  }
  if (partition == kMetaPartition)
    wanted.learners.insert(wanted.learners.end(), others.begin(), others.end());
  std::sort(wanted.voters.begin(), wanted.voters.end());
  std::sort(wanted.learners.begin(), wanted.learners.end());
  std::sort(others.begin(), others.end());
  wanted.others = std::move(others);
  return wanted;
}

bool Wanted::has(NodeId node) const {
  const auto is_its = [node](ReplicaId replica) { return replica.node == node; };
  return std::ranges::any_of(voters, is_its) || std::ranges::any_of(learners, is_its);
}

std::optional<Roster> relocate(const Roster& roster, const std::vector<RosterMember>& moved) {
  Roster next = roster;
  bool changed = false;
  for (const RosterMember& told : moved) {
    for (RosterMember& m : next.members) {
      if (m.node != told.node || m.state == MemberState::kRemoved) continue;
      if (m.address_boot >= told.address_boot || m.address == told.address) continue;
      m.address = told.address;
      m.address_boot = told.address_boot;
      changed = true;
    }
  }
  if (!changed) return std::nullopt;
  return next;
}

Result<std::optional<Roster>> fulfil(const Roster& roster, std::string_view wish) {
  const std::vector<std::string> words = words_of(wish);
  if (words.empty()) return fail(no_such_wish());
  if (words[0] == "join") return join(roster, words);
  const auto node = words.size() == 3 ? node_in(words[2]) : std::nullopt;
  if (!node || (words[0] != "remove" && words[0] != "promote")) return fail(no_such_wish());
  const RosterMember* member = *node ? find_member(roster, *node) : find_wished(roster, words[1]);
  if (!member || member->name != words[1])
    return fail(ErrorCode::kInvalid,
                "this cluster has no such member '" + words[1] + "'; see 'kahuna members list'");
  const MemberState state = words[0] == "remove" ? MemberState::kRemoved : MemberState::kVoter;
  if (member->state == state) return std::nullopt;
  if (member->state == MemberState::kRemoved) return fail(was_removed(member->name));
  if (member->state == MemberState::kVoter && count(roster, MemberState::kVoter) == 1)
    return fail(ErrorCode::kInvalid,
                "'" + words[1] + "' is the last voter; no node would hold the data");
  Roster next = roster;
  next.members[static_cast<size_t>(member - roster.members.data())].state = state;
  while (count(next, MemberState::kRemoved) > kRemovedMax)
    next.members.erase(
        std::find_if(next.members.begin(), next.members.end(),
                     [](const RosterMember& m) { return m.state == MemberState::kRemoved; }));
  return next;
}

}  // namespace kahuna::node
