#include "kahuna/gateway/operators/maintenance.h"

#include "kahuna/gateway/operators/summary.h"
#include "kahuna/node/api/maintenance/redundancy.h"
#include "kahuna/text/writer.h"
#include "net/codec/http/url.h"
#include "runtime/duration_text.h"

namespace kahuna::gateway::operators {
namespace {

constexpr Duration kMaintenanceWaitMax = Duration::seconds(3600);
constexpr Duration kMaintenancePause = Duration::millis(500);

void send_verdict(http::Response& response, int status, std::string_view reason) {
  response.respond(status, {{"content-type", "application/json"}, {"cache-control", "no-store"}},
                   text::Object().truth("safe", status == 200).text("reason", reason).take());
}

int status_of_verdict(node::Verdict::Kind kind) {
  switch (kind) {
    case node::Verdict::Kind::kSafe: return 200;
    case node::Verdict::Kind::kNotYet: return 503;
    case node::Verdict::Kind::kNever: return 409;
    case node::Verdict::Kind::kNoSuchMember: break;
  }
  return 404;
}

}  // namespace

void Maintenance::serve(const http::Head& head, const std::shared_ptr<http::Response>& response) {
  const std::string_view what = std::string_view(head.path).substr(kMaintenancePath.size());
  if (what != "can-stop" && what != "can-remove")
    return send_verdict(*response, 404, "the routes here are can-stop and can-remove");
  auto query = http::read_query(head.query);
  if (!query || query->size() > query->count("node") + query->count("wait"))
    return send_verdict(*response, 400, "the parameters are node=NAME and wait=TIME");
  query->try_emplace("wait", "0");
  const std::optional<Duration> wait = parse_duration((*query)["wait"]);
  if (!wait || *wait > kMaintenanceWaitMax)
    return send_verdict(*response, 400, "wait takes a time of up to an hour, such as 30s or 10m");
  ask_members({(*query)["node"], what == "can-remove", clock_.now() + *wait, response});
}

void Maintenance::ask_members(const Question& question) {
  if (!question.response->is_open()) return;
  collect_summary(service_, lifetime_.guard([this, question](const std::string& summary) {
    answer(question, summary);
  }));
}

void Maintenance::answer(const Question& question, const std::string& summary) {
  if (!question.response->is_open()) return;
  const text::Json parsed = text::parse_json(summary).value_or(text::Json());
  std::vector<text::Json> statuses;
  for (const text::Json& node : parsed["nodes"].items) statuses.push_back(node["status"]);
  const std::string& name = question.name.empty() ? parsed["asked"].text : question.name;
  const node::Redundancy redundancy(statuses);
  const node::Verdict verdict =
      question.is_removal ? redundancy.can_remove(name) : redundancy.can_stop(name);
  if (verdict.kind != node::Verdict::Kind::kNotYet || clock_.now() >= question.deadline)
    return send_verdict(*question.response, status_of_verdict(verdict.kind), verdict.text);
  clock_.call_at(clock_.now() + kMaintenancePause,
                 lifetime_.guard([this, question] { ask_members(question); }));
}

}  // namespace kahuna::gateway::operators
