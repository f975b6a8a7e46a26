#include "kahuna/gateway/operators/site.h"

#include <string>
#include <utility>
#include <vector>

#include "kahuna/gateway/http/admission.h"
#include "kahuna/gateway/operators/metrics.h"
#include "kahuna/gateway/operators/page.h"
#include "kahuna/gateway/operators/summary.h"
#include "kahuna/node/service.h"
#include "kahuna/node/status.h"

namespace kahuna::gateway::operators {
namespace {

using Sent = std::shared_ptr<http::Answer>;

constexpr size_t kBodyBytesMax = 1024;  // nobody needs one
constexpr std::string_view kText = "text/plain; charset=utf-8";

void respond(const Sent& answer, int status, std::string_view type, std::string_view body) {
  answer->respond(status, {{"content-type", std::string(type)}, {"cache-control", "no-store"}},
                  body);
}

// Why clients had better ask another node; empty: they need not.
std::vector<std::string> obstacles_of(const node::NodeStatus& status) {
  std::vector<std::string> all;
  if (status.waiting) all.emplace_back("it is not in a cluster yet: a member must let it in");
  if (!status.serving) all.emplace_back("it is still starting, or its cluster is being founded");
  if (status.disk_full) all.emplace_back("its disk is full, and it takes no writes");
  size_t leaderless = 0;
  for (const node::LoopStatus& part : status.parts) {
    for (const node::ReplicaStatus& replica : part.replicas)
      leaderless += !replica.raft.leader.node && !status.passing.contains(replica.raft.group);
    for (const node::Damage& damage : part.damaged)
      if (damage.stopped) all.push_back(damage.text);
  }
  if (leaderless > 0)
    all.push_back(
        std::to_string(leaderless) +
        " partitions have no leader that it knows of: a majority of their nodes may be down");
  if (status.serving && status.parts.size() < status.loops)
    all.emplace_back("a part of it did not say in time how it is");
  return all;
}

class Operators final : public http::Site {
 public:
  explicit Operators(node::Service& service) : service_(service) {}

  std::unique_ptr<http::Exchange> open(http::Head head, Sent answer) override {
    return http::collect(
        std::move(head), std::move(answer), kBodyBytesMax,
        [this](const http::Head& its, const std::string&, const Sent& back) { admit(its, back); });
  }

 private:
  void admit(const http::Head& head, const Sent& answer) {
    // Probes of load balancers present no credentials.
    const bool is_probe = head.path == "/livez" || head.path == "/readyz" ||
                          (head.path == "/" && !head["accept"].contains("text/html"));
    if (!head.admission || is_probe) return take(head, answer);
    head.admission->caller->prepare([this, head, answer] {
      if (answer->is_there() && head.admission->passes(head.admission->caller->may_enter()))
        take(head, answer);
    });
  }

  void take(const http::Head& head, const Sent& answer) {
    if (head.method != "GET" && head.method != "HEAD") {
      answer->respond(405, {{"allow", "GET, HEAD"}, {"content-type", std::string(kText)}},
                      "this page is for GET\n");
      return;
    }
    if (head.path == "/livez") return respond(answer, 200, kText, "ok\n");
    if (head.path == "/") {
      // Programs have always been answered this text, and browsers ask for HTML.
      if (head["accept"].find("text/html") == std::string_view::npos)
        return respond(answer, 200, "text/plain", "Kahuna.Server");
      return respond(answer, 200, "text/html; charset=utf-8", page_file("index.html"));
    }
    if (head.path == "/dashboard/style.css")
      return respond(answer, 200, "text/css; charset=utf-8", page_file("style.css"));
    if (head.path == "/dashboard/page.js")
      return respond(answer, 200, "text/javascript; charset=utf-8", page_file("page.js"));
    if (head.path == "/dashboard/summary")
      return collect_summary(service_, [answer](const std::string& summary) {
        respond(answer, 200, "application/json", summary);
      });
    if (head.path.starts_with("/dashboard/"))
      return respond(answer, 404, kText, "there is nothing here\n");
    service_.collect_status([this, answer, path = head.path](const node::NodeStatus& status) {
      if (path == "/metrics")
        return respond(answer, 200, "text/plain; version=0.0.4; charset=utf-8",
                       metrics_of(status, service_.meter()));
      const std::vector<std::string> obstacles = obstacles_of(status);
      std::string text = obstacles.empty() ? "ok\n" : "node '" + status.name + "' is not ready:\n";
      for (const std::string& each : obstacles) text += "- " + each + "\n";
      respond(answer, obstacles.empty() ? 200 : 503, kText, text);
    });
  }

  node::Service& service_;
};

}  // namespace

bool is_for_operators(std::string_view path) {
  return path == "/" || path.starts_with("/dashboard/") || path == "/livez" || path == "/readyz" ||
         path == "/metrics";
}

std::unique_ptr<http::Site> make_site(node::Service& service) {
  return std::make_unique<Operators>(service);
}

}  // namespace kahuna::gateway::operators
