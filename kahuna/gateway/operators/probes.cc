#include "kahuna/gateway/operators/probes.h"

#include <algorithm>
#include <array>
#include <ranges>
#include <string>
#include <vector>

#include "kahuna/node/loops/status.h"
#include "kahuna/node/routing/service.h"

namespace kahuna::gateway::operators {
namespace {

constexpr std::string_view kLivePath = "/livez", kReadyPath = "/readyz";

// The names are etcd's. A node that answers passes the first check, which is that of liveness.
constexpr std::string_view kAlive = "serializable_read", kHasLeaders = "linearizable_read",
                           kIsMember = "non_learner", kIsUndamaged = "data_corruption",
                           kHasSpace = "NOSPACE";
constexpr std::array kAllChecks{kAlive, kHasLeaders, kIsMember, kIsUndamaged, kHasSpace};
using Checks = std::vector<std::string_view>;

// A reason for clients to use another node.
struct FailedCheck {
  std::string_view check;
  std::string reason;
};

std::vector<FailedCheck> failed_checks(const node::NodeStatus& status) {
  std::vector<FailedCheck> all;
  if (status.waiting)
    all.push_back({kIsMember, "it is not in a cluster yet: a member must let it in"});
  if (!status.serving)
    all.push_back({kHasLeaders, "it is still starting, or its cluster is being founded"});
  if (status.disk_full) all.push_back({kHasSpace, "its disk is full, and it takes no writes"});
  size_t leaderless = 0;
  for (const node::LoopStatus& part : status.parts) {
    for (const node::ReplicaStatus& replica : part.replicas)
      leaderless += !replica.raft.leader.node && !status.passing.contains(replica.raft.group);
    for (const node::Damage& damage : part.damaged)
      if (damage.stopped) all.push_back({kIsUndamaged, damage.text});
  }
  if (leaderless > 0)
    all.push_back({kHasLeaders, std::to_string(leaderless) +
                                    " partitions have no leader that it knows of: a majority of "
                                    "their nodes may be down"});
  if (status.serving && status.parts.size() < status.loops)
    all.push_back({kHasLeaders, "a part of it did not say in time how it is"});
  return all;
}

bool is_at_or_below(std::string_view path, std::string_view root) {
  return path.starts_with(root) && (path.size() == root.size() || path[root.size()] == '/');
}

void send_probe_text(http::Response& response, int status, std::string_view text) {
  response.respond(
      status, {{"content-type", "text/plain; charset=utf-8"}, {"cache-control", "no-store"}}, text);
}

void report_checks(http::Response& response, const Checks& checks, bool is_verbose,
                   const node::NodeStatus* status) {
  const std::vector<FailedCheck> failed =
      status != nullptr ? failed_checks(*status) : std::vector<FailedCheck>();
  std::string list, reasons;
  for (const std::string_view check : checks) {
    const size_t before = reasons.size();
    for (const FailedCheck& each : failed)
      if (each.check == check) reasons += "- " + each.reason + "\n";
    const bool passes = reasons.size() == before;
    if (is_verbose)
      list.append(passes ? "[+]" : "[-]").append(check).append(passes ? " ok\n" : " failed\n");
  }
  if (status == nullptr || reasons.empty()) return send_probe_text(response, 200, list + "ok\n");
  send_probe_text(response, 503, list + "node '" + status->name + "' is not ready:\n" + reasons);
}

}  // namespace

bool is_ready(const node::NodeStatus& status) {
  return failed_checks(status).empty();
}

bool is_probe(std::string_view path) {
  return is_at_or_below(path, kLivePath) || is_at_or_below(path, kReadyPath);
}

void serve_probe(node::Service& service, const http::Head& head,
                 const std::shared_ptr<http::Response>& response) {
  const bool is_liveness = is_at_or_below(head.path, kLivePath);
  Checks checks = is_liveness ? Checks{kAlive} : Checks(kAllChecks.begin(), kAllChecks.end());
  std::string_view single = head.path;
  single.remove_prefix(std::min(single.size(), (is_liveness ? kLivePath : kReadyPath).size() + 1));
  if (!single.empty()) std::erase_if(checks, [&](std::string_view each) { return each != single; });
  if (checks.empty())
    return send_probe_text(*response, 404, "there is no such check; ?verbose lists the checks\n");
  bool is_verbose = false;
  for (const auto part : std::views::split(head.query, '&')) {
    constexpr std::string_view kExclude = "exclude=";
    const std::string_view parameter(part.begin(), part.end());
    is_verbose |= parameter == "verbose" || parameter.starts_with("verbose=");
    if (parameter.starts_with(kExclude)) std::erase(checks, parameter.substr(kExclude.size()));
  }
  if (is_liveness) return report_checks(*response, checks, is_verbose, nullptr);
  service.collect_status([response, checks, is_verbose](const node::NodeStatus& status) {
    report_checks(*response, checks, is_verbose, &status);
  });
}

}  // namespace kahuna::gateway::operators
