#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <set>

#include "kahuna/cli/calls/roll_call.h"
#include "kahuna/cli/data/doctor.h"
#include "kahuna/cli/data/operator_client.h"
#include "kahuna/cli/output/expiry_text.h"
#include "kahuna/client/keys.h"
#include "kahuna/node/api/conditions.h"
#include "kahuna/node/api/maintenance/redundancy.h"
#include "runtime/reason.h"

namespace kahuna::cli {
namespace {

using Statuses = std::map<std::string, Json>;  // by the node's number

std::string advice_for_failed_node(const RollCall& call, const RollCall::Node& node,
                                   const Error& error) {
  const bool is_refused = status_of(error.code) == kRefused;
  if (is_refused && call.members.empty()) return "give --user, --token-file or --tls-cert";
  if (is_refused)
    return "other nodes accept these credentials; give all the same --root-password-file";
  if (!node.text && error.code == ErrorCode::kVersion) return "see docs/guides/upgrades.md";
  if (error.reason == Reason::kOtherCluster) return "see 'Two clusters' in docs/guides/members.md";
  if (error.reason == Reason::kTls) return "check --tls-ca, --tls-cert and the node's certificate";
  if (!call.members.empty() && !call.member_at(node) && call.voters_down().empty())
    return "no member has this address; take it out of --endpoints";
  return "start the node, or check --endpoints and the network";
}

// Reports the nodes that do not answer, and returns the others.
Statuses examine_answers(const RollCall& call, Findings& findings) {
  Statuses nodes;
  for (const RollCall::Node& node : call.nodes) {
    if (node.status.kind == Json::Kind::kObject) {
      nodes[node.status["node"].text] = node.status;
      continue;
    }
    const Error error =
        node.text ? Error(ErrorCode::kVersion, "its status is no JSON object") : node.text.error();
    const RollCall::Member* member = call.member_at(node);
    findings.fail_if(
        true, "node",
        (member ? member->name + " at " : "") + to_string(node.address) + ": " + error.text,
        advice_for_failed_node(call, node, error));
  }
  return nodes;
}

// A client keeps to the first cluster that answers, so each other node needs a client of its own.
std::vector<Json> statuses_of_all_clusters(World& world, ConnectOptions connect,
                                           const RollCall& call) {
  std::vector<Json> all;
  connect.cluster = nullptr;
  for (const RollCall::Node& node : call.nodes) {
    Json status = node.status;
    if (!node.text && node.text.error().reason == Reason::kOtherCluster) {
      connect.endpoints = {node.address};
      const auto text =
          ask<std::string>(world, *client::Client::create(world.host(), client_options(connect)),
                           [&](auto& c, auto done) { c.status(node.address, done); });
      if (text) status = parse_json(*text).value_or(Json());
    }
    const std::string& cluster = status["cluster"].text;
    if (!cluster.empty() && cluster != "0") all.push_back(std::move(status));
  }
  return all;
}

// Returns the number of clusters. Neither size nor age shows which of several is the right one.
size_t examine_cluster_ids(const std::vector<Json>& statuses, Findings& findings) {
  std::map<std::string, std::set<std::string>> clusters;
  for (const Json& status : statuses) {
    std::set<std::string>& members = clusters[status["cluster"].text];
    for (const Json& each : status["members"].items)
      if (each["state"].text != "removed")
        members.insert(each["name"].text + " at " + each["address"].text);
  }
  if (clusters.size() == 1)
    findings.fail_if(false, "cluster", "the cluster's id is " + clusters.begin()->first, "");
  if (clusters.size() < 2) return clusters.size();
  std::string text = "the nodes belong to different clusters";
  for (const auto& [id, members] : clusters)
    text += fmt::format("; {} lists {}", id, fmt::join(members, ", "));
  findings.fail_if(true, "cluster", text,
                   "if they should be one cluster, stop each node that began on an empty "
                   "directory, was restored a second time, or is left from before a restore, and "
                   "keep its directory; see 'Two clusters' in docs/guides/members.md");
  return clusters.size();
}

// Peers do not check the addresses in a node's certificate, so a relay hides a wrong one.
void examine_relayed(World& world, ConnectOptions connect, const RollCall::Node& node,
                     Findings& findings) {
  if (!connect.security.tls || node.status["relayed_by"].text.empty()) return;
  connect.endpoints = {node.address};
  const auto direct = ask<std::string>(world, *make_client(world, connect),
                                       [&](auto& c, auto done) { c.status(node.address, done); });
  if (!direct && direct.error().reason == Reason::kTls)
    findings.warn_if(
        true, "certificate", node.status["name"].text + ": " + direct.error().text,
        "its certificate must name its advertised address, see docs/guides/security.md");
}

void examine_expiry(const std::string& owner, const tls::Expiry& expiry, WallTime now,
                    Findings& findings) {
  findings.warn_if(is_near(expiry, now), "certificate", expiry_text(owner, expiry, now),
                   "renew it, see docs/guides/security.md");
}

// Ports that share a certificate share a finding.
void examine_certificates(const Json& node, WallTime now, Findings& findings) {
  std::map<std::pair<bool, int64_t>, std::string> ports;
  for (const Json& each : node["certificates"].items) {
    std::string& names = ports[{each["kind"].text == "issuer",
                                std::strtoll(each["expires_at"].text.c_str(), nullptr, 10)}];
    names += (names.empty() ? "" : ", ") + each["port"].text;
  }
  for (const auto& [expiry, names] : ports)
    examine_expiry(node["name"].text + " (" + names + ")", {expiry.first, expiry.second}, now,
                   findings);
}

// Scripts select findings by these names.
std::string check_of(const std::string& condition) {
  for (const auto& [word, check] : {std::pair("disk", "disk"),
                                    {"clock", "time"},
                                    {"other_cluster", "cluster"},
                                    {"would_found_again", "cluster"},
                                    {"quota", "quota"},
                                    {"differ", "damage"},
                                    {"tls", "security"},
                                    {"users", "security"},
                                    {"backup", "backup"},
                                    {"level", "version"},
                                    {"replicas", "reserve"},
                                    {"link", "network"},
                                    {"leader", "leaders"},
                                    {"repair", "damage"},
                                    {"stopped", "damage"}})
    if (condition.contains(word)) return check;
  return "node";
}

void report_condition(const std::string& owner, const node::HealthCondition& condition,
                      Findings& findings) {
  if (condition.is_of_cluster &&
      std::ranges::count(findings.all, condition.advice, &Findings::Finding::advice) > 0)
    return;
  findings.all.push_back(
      {condition.is_problem ? Findings::Level::kProblem : Findings::Level::kWarning,
       check_of(condition.name), (condition.is_of_cluster ? "" : owner + ": ") + condition.text,
       condition.advice});
}

void examine_versions(const Statuses& nodes, Findings& findings) {
  std::map<std::string, std::set<std::string>> names;
  for (const auto& [number, node] : nodes) names[node["version"].text].insert(node["name"].text);
  for (const auto& [version, its] : names)
    findings.warn_if(names.size() > 1, "version",
                     fmt::format("{} on {}", version, fmt::join(its, ", ")),
                     "finish the upgrade or take it back, see docs/guides/upgrades.md");
}

void examine_node(const Json& node, const std::set<std::string>& up, Findings& findings) {
  const std::string& name = node["name"].text;
  const std::string& relay = node["relayed_by"].text;
  const std::string path =
      relay.empty() ? "" : " (not reached at its own address, but through " + relay + ")";
  if (node["serving"].is_true()) findings.fail_if(false, "node", name + " serves" + path, "");
  for (const auto& condition : node::conditions_in(node))
    report_condition(name, condition, findings);
  for (const Json& peer : node["peers"].items)
    if (!peer["connected"].is_true() && up.contains(peer["name"].text))
      findings.fail_if(
          true, "network",
          name + " does not reach " + peer["name"].text + " at " + peer["address"].text,
          "check firewalls, certificates and --advertise");
}

// False: some partitions cannot serve.
bool examine_partitions(const Statuses& nodes, const std::set<std::string>& up,
                        Findings& findings) {
  std::map<std::string, const Json*> partitions;  // the leader's view, if there is a leader
  size_t count = 0;
  std::set<std::string> with_room = up, unheard = up;
  for (const auto& [number, node] : nodes) {
    unheard.erase(node["name"].text);
    if (node["disk_full"].is_true()) with_room.erase(node["name"].text);
    count = std::max<size_t>(count, whole_number(node["cluster_partitions"]));
    for (const Json& each : node["partitions"].items)
      if (each["role"].text == "leader" ||
          (!each["passing"].is_true() && !partitions.contains(each["id"].text)))
        partitions[each["id"].text] = &each;
  }
  count = std::max(count, partitions.size());
  size_t stopped = count - partitions.size(), leaderless = 0, fragile = 0;
  for (const auto& [id, partition] : partitions) {
    const std::vector<Json>& voters = (*partition)["voters"].items;
    const size_t majority = voters.size() / 2 + 1;
    size_t alive = 0, writable = 0;
    for (const Json& voter : voters) {
      alive += up.count(voter.text);
      writable += with_room.count(voter.text);
    }
    if (alive < majority)
      ++stopped;
    else if ((*partition)["role"].text != "leader" &&
             !unheard.contains((*partition)["leader"].text))
      ++leaderless;
    if (alive == majority || writable == majority) ++fragile;
  }
  findings.fail_if(
      stopped > 0, "quorum",
      fmt::format("{} of {} partitions have a majority", count - stopped, count),
      "bring the nodes back, or see 'Lost quorum' in docs/guides/disaster-recovery.md");
  if (leaderless > 0)
    findings.fail_if(true, "leaders", fmt::format("partitions without a leader: {}", leaderless),
                     "an election takes seconds, so check network and disks if this lasts");
  if (fragile > 0)
    findings.warn_if(true, "reserve",
                     fmt::format("partitions that stop if one more node fails: {}", fragile),
                     "keep three replicas of each running, with room on their disks");
  return stopped == 0;
}

void examine_redundancy(const RollCall& call, Findings& findings) {
  const std::vector<Json> statuses = call.statuses();
  const node::Redundancy redundancy(statuses);
  if (const std::string zones = redundancy.zone_warning(); !zones.empty())
    findings.warn_if(true, "zones", zones, "spread the members over three zones or more");
  for (const std::string& name : redundancy.needed_removed_members())
    findings.fail_if(true, "quorum", name + " was removed, but partitions still need it",
                     "keep its directory, and start it until it has left");
}

void examine_time(World& world, client::Client& client, Findings& findings) {
  const auto now = ask<Timestamp>(world, client, client::timestamp, std::nullopt);
  if (!now)
    return findings.fail_if(true, "time", "the cluster issues no timestamp: " + now.error().text,
                            "read the log of the leader of partition 0");
  const int64_t lead_ms = static_cast<int64_t>(client::millis_of(*now)) -
                          (world.host().clock->wall().nanos() / 1'000'000);
  const int64_t apart_ms = std::abs(lead_ms);
  findings.warn_if(
      apart_ms > 10'000, "time",
      fmt::format("the cluster's clock and this machine's differ by {} ms", apart_ms),
      std::string("synchronize the clocks of all machines") +
          (lead_ms > 0 ? "; 'kahuna restore --reset-clock' takes a cluster's clock back" : ""));
}

}  // namespace

void examine_cluster(World& world, const ConnectOptions& connect, Findings& findings) {
  const auto client = make_client(world, connect);
  const RollCall call = call_roll(world, *client, connect);
  const size_t clusters =
      examine_cluster_ids(statuses_of_all_clusters(world, connect, call), findings);
  if (clusters > 1) return;
  const Statuses nodes = examine_answers(call, findings);
  std::set<std::string> up;
  for (const auto& [number, node] : nodes) up.insert(node["name"].text);
  for (const auto& [number, node] : nodes) examine_node(node, up, findings);
  for (const RollCall::Node& node : call.nodes) examine_relayed(world, connect, node, findings);
  examine_versions(nodes, findings);
  // A member may refuse this client, as while TLS or users are turned on, and still vote.
  for (const RollCall::Member& member : call.members)
    if (member.is_up) up.insert(member.name);
  for (const std::string& name : call.hung_nodes()) up.erase(name);
  const WallTime now = world.host().clock->wall();
  for (const auto& [number, node] : nodes) examine_certificates(node, now, findings);
  if (connect.security.tls)
    for (const tls::Expiry& expiry : connect.security.tls->expiries())
      examine_expiry("this client", expiry, now, findings);
  examine_redundancy(call, findings);
  if (clusters == 0 || !examine_partitions(nodes, up, findings)) return;
  examine_time(world, *client, findings);
  // The user may lack the right to read reports.
  if (const auto report = OperatorClient(world, client).report("backups"))
    examine_backups(report->json, findings);
}

}  // namespace kahuna::cli
