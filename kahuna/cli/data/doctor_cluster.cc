#include <fmt/format.h>

#include <map>
#include <set>

#include "kahuna/cli/data/direct.h"
#include "kahuna/cli/data/doctor.h"
#include "kahuna/cli/json.h"
#include "kahuna/client/keys.h"

namespace kahuna::cli {
namespace {

using Statuses = std::map<std::string, Json>;  // by the node's number

// Asks the endpoints, then the members that they name.
Statuses call_nodes(World& world, client::Client& client, std::vector<Address> next,
                    Findings& findings) {
  Statuses nodes;
  std::set<Address> asked(next.begin(), next.end());
  while (!next.empty()) {
    (void)ask_each<bool>(world, next.size(), [&](size_t i, auto done) {
      client.status(next[i], [&, i, done](Result<std::string> text) {
        const Result<Json> status = text ? parse_json(*text) : fail(text.error());
        if (status)
          nodes[(*status)["node"].text] = *status;
        else
          findings.fail_if(true, "node", to_string(next[i]) + ": " + status.error().text,
                           status_of(status.error().code) == kRefused
                               ? "give --user, --token-file or --tls-cert"
                               : "start the node, or check --endpoints and the network");
        done(true);
      });
    });
    next.clear();
    for (const Address& address : client.known_nodes())
      if (asked.insert(address).second) next.push_back(address);
  }
  return nodes;
}

void examine_node(const Json& node, const std::set<std::string>& up, Findings& findings) {
  const std::string& name = node["name"].text;
  const bool serves = node["serving"].is_true();
  findings.fail_if(!serves, "node", name + (serves ? " serves" : " does not serve"),
                   "its log names the reason as event=waiting or event=cut-off");
  if (node["disk_full"].is_true())
    findings.fail_if(true, "disk", "the disk of " + name + " is full", "free some space");
  if (const size_t damaged = node["damaged"].items.size())
    findings.fail_if(true, "damage", fmt::format("damaged logs on {}: {}", name, damaged),
                     "start all nodes, and see docs/repair.md");
  if (node["drained"].is_true())
    findings.warn_if(true, "node", name + " is drained",
                     "'kahuna drain " + name + " --undo' ends that");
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
  std::map<std::string, const Json*> partitions;  // as their leaders see them, if they have one
  size_t count = 0;
  for (const auto& [number, node] : nodes) {
    count = std::max<size_t>(count,
                             std::strtoull(node["cluster_partitions"].text.c_str(), nullptr, 10));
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
    size_t alive = 0;
    for (const Json& voter : voters) alive += up.count(voter.text);
    if (alive < majority)
      ++stopped;
    else if ((*partition)["role"].text != "leader")
      ++leaderless;
    if (alive == majority) ++fragile;
  }
  findings.fail_if(stopped > 0, "quorum",
                   fmt::format("{} of {} partitions have a majority", count - stopped, count),
                   "bring the nodes back, or see 'Lost quorum' in docs/operations.md");
  if (leaderless > 0)
    findings.fail_if(true, "leaders", fmt::format("partitions without a leader: {}", leaderless),
                     "an election takes seconds, so check network and disks if this lasts");
  if (fragile > 0)
    findings.warn_if(true, "reserve",
                     fmt::format("partitions that stop if one more node fails: {}", fragile),
                     "keep three replicas of each running");
  return stopped == 0;
}

void examine_time(World& world, client::Client& client, Findings& findings) {
  const auto now = ask<Timestamp>(
      world, client, [](auto& asked, auto done) { client::now(asked, std::nullopt, done); });
  if (!now)
    return findings.fail_if(true, "time", "the cluster issues no timestamp: " + now.error().text,
                            "read the log of the leader of partition 0");
  const int64_t apart_ms = std::abs(static_cast<int64_t>(client::millis_of(*now)) -
                                    world.host().clock->wall().nanos() / 1'000'000);
  findings.warn_if(apart_ms > 10'000, "time",
                   fmt::format("the cluster's clock and this machine's differ by {} ms", apart_ms),
                   "synchronize the clocks of all machines");
}

}  // namespace

void examine_cluster(World& world, const ConnectOptions& connect, Findings& findings) {
  const auto client = make_client(world, connect);
  const Statuses nodes = call_nodes(world, *client, connect.endpoints, findings);
  std::set<std::string> up, clusters;
  for (const auto& [number, node] : nodes) {
    up.insert(node["name"].text);
    if (node["cluster"].text != "0") clusters.insert(node["cluster"].text);
  }
  if (clusters.size() > 1)
    return findings.fail_if(true, "cluster", "the nodes belong to different clusters",
                            "correct --endpoints, or stop the nodes of an earlier cluster");
  for (const auto& [number, node] : nodes) examine_node(node, up, findings);
  if (!clusters.empty() && examine_partitions(nodes, up, findings))
    examine_time(world, *client, findings);
}

}  // namespace kahuna::cli
