#include "kahuna/gateway/operators/site.h"

#include <string>
#include <utility>

#include "kahuna/gateway/operators/maintenance.h"
#include "kahuna/gateway/operators/metrics.h"
#include "kahuna/gateway/operators/page.h"
#include "kahuna/gateway/operators/probes.h"
#include "kahuna/gateway/operators/process_metrics.h"
#include "kahuna/gateway/operators/reports.h"
#include "kahuna/gateway/operators/summary.h"
#include "kahuna/gateway/server/admission.h"
#include "kahuna/node/api/frontend_api.h"
#include "kahuna/node/loops/status.h"

namespace kahuna::gateway::operators {
namespace {

using Sent = std::shared_ptr<http::Response>;

constexpr size_t kBodyBytesMax = 1024;  // no page needs a body
constexpr std::string_view kText = "text/plain; charset=utf-8";

void respond(const Sent& response, int status, std::string_view type, std::string_view body) {
  response->respond(status, {{"content-type", std::string(type)}, {"cache-control", "no-store"}},
                    body);
}

class Operators final : public http::Site {
 public:
  Operators(Clock& clock, node::FrontendApi& service, MoreMetrics more)
      : service_(service), more_(std::move(more)), maintenance_(clock, service) {}

  std::unique_ptr<http::Exchange> open(http::Head head, Sent response) override {
    return http::collect(
        std::move(head), std::move(response), kBodyBytesMax,
        [this](const http::Head& its, const std::string&, const Sent& back) { admit(its, back); });
  }

 private:
  void admit(const http::Head& head, const Sent& response) {
    // Probes of load balancers present no credentials.
    const bool is_public =
        is_probe(head.path) || (head.path == "/" && !head["accept"].contains("text/html"));
    if (!head.admission || is_public) return take(head, response);
    head.admission->caller->prepare([this, head, response] {
      if (response->is_open() && head.admission->passes(head.admission->caller->may_enter()))
        take(head, response);
    });
  }

  void take(const http::Head& head, const Sent& response) {
    if (head.method != "GET" && head.method != "HEAD") {
      response->respond(405, {{"allow", "GET, HEAD"}, {"content-type", std::string(kText)}},
                        "this page is for GET\n");
      return;
    }
    if (is_probe(head.path)) return serve_probe(service_, head, response);
    if (head.path.starts_with(kMaintenancePath)) return maintenance_.serve(head, response);
    if (head.path == "/") {
      // Programs expect this text, and browsers ask for HTML.
      if (head["accept"].find("text/html") == std::string_view::npos)
        return respond(response, 200, "text/plain", "Kahuna.Server");
      return respond(response, 200, "text/html; charset=utf-8", page_file("index.html"));
    }
    if (head.path == "/dashboard/style.css")
      return respond(response, 200, "text/css; charset=utf-8", page_file("style.css"));
    if (head.path == "/dashboard/page.js" || head.path == "/dashboard/lookup.js")
      return respond(response, 200, "text/javascript; charset=utf-8",
                     page_file(head.path.substr(head.path.rfind('/') + 1)));
    if (head.path == "/dashboard/summary")
      return collect_summary(service_, [response](const std::string& summary) {
        respond(response, 200, "application/json", summary);
      });
    if (serve_report(service_, head, response)) return;
    if (head.path.starts_with("/dashboard/"))
      return respond(response, 404, kText, "there is nothing here\n");
    const bool is_admin = !head.admission || head.admission->caller->has(access::Right::kAdmin, "");
    service_.collect_status(
        [&service = service_, more = more_, response, is_admin](const node::NodeStatus& status) {
          Exposition out;
          add_limited_users(out, status, is_admin);
          add_backups(out, status);
          add_quotas(out, *service.view().quotas().get());
          if (const auto& measure = service.frontend_options().measure_process)
            add_process(out, measure());
          const auto send = [response, text = metrics_of(status, *service.budget()) +
                                              out.text()](const std::string& rest) {
            respond(response, 200, "text/plain; version=0.0.4; charset=utf-8", text + rest);
          };
          more ? more(status, send) : send("");
        });
  }

  node::FrontendApi& service_;
  const MoreMetrics more_;
  Maintenance maintenance_;
};

}  // namespace

bool is_for_operators(std::string_view path) {
  return path == "/" || path.starts_with("/dashboard/") || is_probe(path) || path == "/metrics" ||
         path.starts_with(kMaintenancePath);
}

std::unique_ptr<http::Site> make_site(Clock& clock, node::FrontendApi& service, MoreMetrics more) {
  return std::make_unique<Operators>(clock, service, std::move(more));
}

}  // namespace kahuna::gateway::operators
