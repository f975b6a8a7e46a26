#include "kahuna/gateway/operators/reports.h"

#include <algorithm>
#include <array>

#include "kahuna/gateway/server/admission.h"
#include "kahuna/node/api/reports.h"
#include "kahuna/text/typed.h"
#include "kahuna/text/writer.h"
#include "net/codec/http/url.h"

namespace kahuna::gateway::operators {
namespace {

constexpr std::array<std::string_view, 6> kReportNames{"top",    "du",         "leases",
                                                       "quotas", "partitions", "backups"};
constexpr Duration kReportTimeout = Duration::seconds(120), kHistoryTimeout = Duration::seconds(2);

void send_json(http::Response& response, int status, std::string_view json) {
  response.respond(status, {{"content-type", "application/json"}, {"cache-control", "no-store"}},
                   json);
}

void send_report(const std::shared_ptr<http::Response>& response, const node::Response& report) {
  if (report.ok()) return send_json(*response, 200, report.body);
  send_json(*response, may_retry(report.error.code) == Retry::kNever ? 400 : 503,
            text::Object().text("error", report.error.text).take());
}

node::Request report_request(std::string_view name, std::string body, Duration timeout) {
  return {
      .command = {.kind = node::kReportsRequest, .key = std::string(name), .body = std::move(body)},
      .timeout = timeout};
}

// One array of samples for each member that answers.
void collect_history(node::FrontendApi& service, const std::shared_ptr<http::Response>& response) {
  struct Collection {
    size_t left = 0;
    std::vector<std::string> nodes;
  };
  const std::vector<NodeId> members = service.view().members();
  const auto all = std::make_shared<Collection>(members.size());
  if (members.empty()) return send_json(*response, 200, "{}");
  for (const NodeId member : members) {
    const auto add = [all, response, member](const node::Response& its) {
      if (its.ok())
        all->nodes.push_back(text::Object()
                                 .text("node", std::to_string(member.value()))
                                 .raw("samples", its.body)
                                 .take());
      if (--all->left == 0)
        send_json(*response, 200, text::Object().list("nodes", std::move(all->nodes)).take());
    };
    node::Request request = report_request("history", {}, kHistoryTimeout);
    member == service.view().self() ? service.ask(std::move(request), add)
                                    : service.send_via(member, std::move(request), add);
  }
}

Result<std::string> parameters_of(std::string_view name, std::string_view typed) {
  auto parsed = http::read_query(typed);
  if (!parsed) return fail(ErrorCode::kInvalid, "the query repeats a name, or has a wrong %XX");
  http::Query& query = *parsed;
  text::Object out;
  out.bytes("prefix", query["prefix"]);
  name == "leases" ? out.text("after", query["after"]) : out.bytes("after", query["after"]);
  for (const char* field : {"database", "limit"}) {
    if (!query.contains(field)) continue;
    const Result<int64_t> number = text::read_integer(query[field], 0, INT32_MAX);
    if (!number) return fail(ErrorCode::kInvalid, field + (": " + number.error().text));
    out.number(field, *number);
  }
  return out.take();
}

// `command` is that of node/handlers/clients_report.h.
void collect_clients(node::FrontendApi& service, std::string_view command, const http::Head& head,
                     const std::shared_ptr<http::Response>& response) {
  // The reports name the keys, users and addresses of all clients.
  if (head.admission &&
      !head.admission->passes(head.admission->caller->may_all(access::Right::kAdmin, "")))
    return;
  service.ask({.command = {.kind = node::kClientsRequest, .key = std::string(command)}},
              std::bind_front(send_report, response));
}

}  // namespace

bool serve_report(node::FrontendApi& service, const http::Head& head,
                  const std::shared_ptr<http::Response>& response) {
  const std::string_view name = std::string_view(head.path).substr(head.path.rfind('/') + 1);
  if (head.path != std::string("/dashboard/").append(name)) return false;
  if (name == "history") return collect_history(service, response), true;
  if (name == "clients") return collect_clients(service, "list", head, response), true;
  if (name == "slow") return collect_clients(service, "slow", head, response), true;
  if (std::ranges::count(kReportNames, name) == 0) return false;
  // Reports name keys and users.
  if (head.admission &&
      !head.admission->passes(head.admission->caller->may_all(access::Right::kRead, "")))
    return true;
  const Result<std::string> parameters = parameters_of(name, head.query);
  if (!parameters) {
    send_json(*response, 400, text::Object().text("error", parameters.error().text).take());
    return true;
  }
  node::Request request = report_request(name, *parameters, kReportTimeout);
  if (head.admission && !head.admission->caller->has(access::Right::kAdmin, ""))
    request.command.value = node::kWithoutKeyspaces;
  service.ask(std::move(request), std::bind_front(send_report, response));
  return true;
}

}  // namespace kahuna::gateway::operators
