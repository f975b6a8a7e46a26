#include "kahuna/gateway/operators/probes.h"

#include <algorithm>
#include <array>
#include <ranges>
#include <string>
#include <vector>

#include "kahuna/node/api/frontend_api.h"
#include "kahuna/node/loops/status.h"

namespace kahuna::gateway::operators {
namespace {

constexpr std::string_view kLivePath = "/livez", kReadyPath = "/readyz";

// A node that answers passes the check of liveness.
constexpr std::string_view kAlive = "serializable_read";
constexpr std::array kAllChecks{kAlive, node::kLeaderCheck, node::kMemberCheck, node::kDamageCheck,
                                node::kSpaceCheck};
using Checks = std::vector<std::string_view>;

bool is_at_or_below(std::string_view path, std::string_view root) {
  return path.starts_with(root) && (path.size() == root.size() || path[root.size()] == '/');
}

void send_probe_text(http::Response& response, int status, std::string_view text) {
  response.respond(
      status, {{"content-type", "text/plain; charset=utf-8"}, {"cache-control", "no-store"}}, text);
}

void report_checks(http::Response& response, const Checks& checks, bool is_verbose,
                   const node::NodeStatus* status) {
  const auto conditions = node::conditions_of(status != nullptr ? status->health : node::Health());
  std::string text;
  bool passes_all = true;
  for (const std::string_view check : checks) {
    const bool passes = std::ranges::none_of(conditions, [&](const auto& each) {
      return each.failed_check == check && (each.is_unready() || checks.size() == 1);
    });
    passes_all &= passes;
    if (is_verbose)
      text.append(passes ? "[+]" : "[-]").append(check).append(passes ? " ok\n" : " failed\n");
  }
  text += passes_all ? "ok\n" : "node '" + status->name + "' is not ready:\n";
  for (const node::HealthCondition& each : conditions)
    text += "- " + each.text + "; " + each.advice + "\n";
  if (is_verbose && status != nullptr && !status->version.empty())
    text.insert(0, "version " + status->version + "\n");
  send_probe_text(response, passes_all ? 200 : 503, text);
}

}  // namespace

bool is_ready(const node::NodeStatus& status) {
  return std::ranges::none_of(node::conditions_of(status.health),
                              &node::HealthCondition::is_unready);
}

bool answer_poll(const node::FrontendApi& service, const node::NodeStatus& status) {
  if (!is_ready(status)) return false;
  service.frontend_options().readiness_polls->note(service.view().agreed_clock().now());
  return true;
}

bool is_probe(std::string_view path) {
  return is_at_or_below(path, kLivePath) || is_at_or_below(path, kReadyPath);
}

void serve_probe(node::FrontendApi& service, const http::Head& head,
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
  service.collect_status([&service, response, checks, is_verbose](const node::NodeStatus& status) {
    answer_poll(service, status);
    report_checks(*response, checks, is_verbose, &status);
  });
}

}  // namespace kahuna::gateway::operators
