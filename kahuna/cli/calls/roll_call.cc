#include "kahuna/cli/calls/roll_call.h"

#include <algorithm>
#include <map>
#include <set>

#include "kahuna/node/api/conditions.h"
#include "runtime/reason.h"

namespace kahuna::cli {
namespace {

using CalledNodes = std::vector<RollCall::Node>;

class StatusRequests {
 public:
  StatusRequests(World& world, client::Client& client) : world_(world), client_(client) {}

  CalledNodes run(const std::vector<Address>& endpoints) {
    for (const Address& endpoint : endpoints) request(endpoint);
    while (waiting_ > 0) world_.run();
    return std::move(nodes_);
  }

 private:
  void request(const Address& address) {
    if (std::ranges::count(nodes_, address, &RollCall::Node::address) > 0) return;
    const size_t index = nodes_.size();
    nodes_.push_back({.address = address});
    ++waiting_;
    client_.status(address, [this, index](Result<std::string> text) {
      if (text) nodes_[index].status = parse_json(*text).value_or(Json());
      nodes_[index].text = std::move(text);
      for (const Address& other : client_.known_nodes()) request(other);
      if (--waiting_ == 0) world_.stop();
    });
  }

  World& world_;
  client::Client& client_;
  CalledNodes nodes_;
  size_t waiting_ = 0;
};

// A node that answers at several addresses ("localhost") counts once, at its address in the member
// list.
void leave_out_aliases(CalledNodes& nodes, const std::vector<Address>& known) {
  std::map<std::string, Address> chosen;  // by the node's number
  for (const RollCall::Node& node : nodes) {
    const std::string& number = node.status["node"].text;
    if (std::ranges::count(known, node.address) > 0 || !chosen.contains(number))
      chosen[number] = node.address;
  }
  std::erase_if(nodes, [&](const RollCall::Node& node) {
    const std::string& number = node.status["node"].text;
    return !number.empty() && number != "0" && chosen[number] != node.address;
  });
}

// Nodes relay requests. A member that has not answered through them is silent, although its
// connections stay open for some seconds.
bool is_silent_peer(const Json& peer, const CalledNodes& nodes) {
  return std::ranges::none_of(nodes,
                              [&](const RollCall::Node& node) {
                                return node.text && node.status["name"].text == peer["name"].text;
                              }) &&
         std::ranges::any_of(nodes, [&](const RollCall::Node& node) {
           return !node.text && status_of(node.text.error().code) == kUnavailable &&
                  node.text.error().reason != Reason::kTlsMismatch &&
                  to_string(node.address) == peer["address"].text;
         });
}

// The names of the node and of the peers that it is connected to.
std::set<std::string> reached_by(const Json& status, const CalledNodes& nodes) {
  std::set<std::string> names;
  if (!status["serving"].is_true()) return names;
  names.insert(status["name"].text);
  for (const Json& peer : status["peers"].items)
    if (peer["connected"].is_true() && !is_silent_peer(peer, nodes))
      names.insert(peer["name"].text);
  return names;
}

std::vector<RollCall::Member> members_among(const CalledNodes& nodes) {
  std::vector<RollCall::Member> members;
  std::set<std::string> up, left_out;
  for (const RollCall::Node& node : nodes) {
    up.merge(reached_by(node.status, nodes));
    for (const Json& each : node.status["members"].items)
      if (each["state"].text == "removed") left_out.insert(each["node"].text);
  }
  for (const RollCall::Node& node : nodes)
    for (const Json& each : node.status["members"].items)
      if (left_out.insert(each["node"].text).second)
        members.push_back({each["name"].text, each["node"].text, each["address"].text,
                           each["state"].text == "voter", up.contains(each["name"].text)});
  return members;
}

bool is_majority(const std::set<std::string>& reached, const Json& voters) {
  const auto count = std::ranges::count_if(
      voters.items, [&](const Json& voter) { return reached.contains(voter.text); });
  return 2 * static_cast<size_t>(count) > voters.items.size();
}

}  // namespace

RollCall call_roll(World& world, client::Client& client, const ConnectOptions& connect) {
  RollCall call{.nodes = StatusRequests(world, client).run(connect.endpoints)};
  leave_out_aliases(call.nodes, client.known_nodes());
  std::ranges::sort(call.nodes, {}, &RollCall::Node::address);
  call.members = members_among(call.nodes);
  if (connect.are_endpoints_guessed && !call.members.empty())
    std::erase_if(call.nodes, [&](const RollCall::Node& node) {
      return !node.text && node.text.error().reason != Reason::kOtherCluster &&
             status_of(node.text.error().code) == kUnavailable && call.member_at(node) == nullptr;
    });
  return call;
}

const Error* RollCall::version_error() const {
  const auto found = std::ranges::find_if(nodes, [](const Node& node) {
    return !node.text && node.text.error().code == ErrorCode::kVersion;
  });
  return found == nodes.end() || !members.empty() ? nullptr : &found->text.error();
}

const RollCall::Member* RollCall::member_at(const Node& node) const {
  const auto found = std::ranges::find(members, to_string(node.address), &Member::address);
  return found == members.end() ? nullptr : &*found;
}

std::string RollCall::voters_down() const {
  std::string names;
  for (const Member& member : members)
    if (member.votes && !member.is_up) names += (names.empty() ? "" : ", ") + member.name;
  return names;
}

std::vector<std::string> RollCall::hung_nodes() const {
  std::vector<std::string> names;
  for (const Node& each : nodes)
    for (const node::HealthCondition& condition : node::conditions_in(each.status))
      if (condition.name == "disk_hung") names.push_back(each.status["name"].text);
  return names;
}

std::vector<Json> RollCall::statuses() const {
  std::vector<Json> all;
  for (const Node& node : nodes)
    if (node.status.kind == Json::Kind::kObject) all.push_back(node.status);
  return all;
}

size_t RollCall::partitions() const {
  size_t count = 0;
  for (const Node& node : nodes)
    count = std::max<size_t>(count, whole_number(node.status["cluster_partitions"]));
  return count;
}

size_t RollCall::without_quorum() const {
  std::set<std::string> seen, with_quorum, answered;
  const std::vector<std::string> hung = hung_nodes();
  for (const Node& node : nodes) {
    answered.insert(node.status["node"].text);
    std::set<std::string> reached = reached_by(node.status, nodes);
    for (const std::string& name : hung) reached.erase(name);
    for (const Json& each : node.status["partitions"].items) {
      // A replica that is being added or removed may not know the voters.
      if (each["passing"].is_true() && each["role"].text != "leader") continue;
      if (each["voters"].items.empty()) continue;
      seen.insert(each["id"].text);
      const Json& outgoing = each["leaving"];
      if (is_majority(reached, each["voters"]) &&
          (outgoing.items.empty() || is_majority(reached, outgoing)))
        with_quorum.insert(each["id"].text);
    }
  }
  // A partition that no node has listed may lie on members that are up and have not answered.
  const bool are_all_listed =
      !voters_down().empty() && std::ranges::all_of(members, [&](const Member& member) {
        return !member.is_up || answered.contains(member.node);
      });
  return std::max(seen.size(), are_all_listed ? partitions() : 0) - with_quorum.size();
}

}  // namespace kahuna::cli
