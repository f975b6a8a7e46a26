#include "kahuna/gateway/operators/site.h"

#include <string>
#include <utility>

#include "kahuna/gateway/operators/metrics.h"
#include "kahuna/gateway/operators/page.h"
#include "kahuna/gateway/operators/probes.h"
#include "kahuna/gateway/operators/summary.h"
#include "kahuna/gateway/server/admission.h"
#include "kahuna/node/loops/status.h"
#include "kahuna/node/routing/service.h"

namespace kahuna::gateway::operators {
namespace {

using Sent = std::shared_ptr<http::Answer>;

constexpr size_t kBodyBytesMax = 1024;  // nobody needs one
constexpr std::string_view kText = "text/plain; charset=utf-8";

void respond(const Sent& answer, int status, std::string_view type, std::string_view body) {
  answer->respond(status, {{"content-type", std::string(type)}, {"cache-control", "no-store"}},
                  body);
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
    const bool is_public =
        is_probe(head.path) || (head.path == "/" && !head["accept"].contains("text/html"));
    if (!head.admission || is_public) return take(head, answer);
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
    if (is_probe(head.path)) return answer_probe(service_, head, answer);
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
    service_.collect_status([this, answer](const node::NodeStatus& status) {
      respond(answer, 200, "text/plain; version=0.0.4; charset=utf-8",
              metrics_of(status, service_.meter(), *service_.budget()));
    });
  }

  node::Service& service_;
};

}  // namespace

bool is_for_operators(std::string_view path) {
  return path == "/" || path.starts_with("/dashboard/") || is_probe(path) || path == "/metrics";
}

std::unique_ptr<http::Site> make_site(node::Service& service) {
  return std::make_unique<Operators>(service);
}

}  // namespace kahuna::gateway::operators
