#include "kahuna/gateway/rest/site.h"

#include <map>
#include <utility>

#include "kahuna/gateway/rest/call.h"
#include "kahuna/gateway/rest/keys_api.h"
#include "kahuna/gateway/rest/parameters.h"
#include "kahuna/gateway/server/admission.h"
#include "net/codec/http/charged_exchange.h"
#include "net/codec/http/limits.h"

namespace kahuna::gateway::rest {
namespace {

constexpr size_t kBodyBytesMax = size_t{16} << 20;  // many keys at once

constexpr std::string_view kBadAddress =
    "the address has a % without two hexadecimal digits (write % as %25), or a parameter twice";

using Sent = std::shared_ptr<http::Response>;

// This route streams its response, so it has no handler.
constexpr Route kFrames{"POST", kFramesPath, nullptr};

// The fields of a GET are in its address. Nothing: that is not encoded as addresses are.
std::optional<std::string> body_of(std::string_view query) {
  const auto fields = http::read_query(query);
  if (!fields) return std::nullopt;
  std::string body = "{";
  for (const auto& [name, value] : *fields)
    body += (body.size() > 1 ? "," : "") + text::quoted(name) + ":" + text::quoted(value);
  return body + "}";
}

class Rest final : public http::Site {
 public:
  Rest(Fibers& fibers, std::shared_ptr<compat::Operations> operations, node::FrontendApi& service)
      : fibers_(fibers), operations_(std::move(operations)), service_(service) {
    for (const auto routes :
         {key_routes(), list_routes(), session_routes(), lock_routes(), cluster_routes()})
      for (const Route& route : routes) routes_.emplace(route.path, &route);
    routes_.emplace(kFrames.path, &kFrames);
  }

  std::unique_ptr<http::Exchange> open(http::Head head, Sent response) override {
    return http::collect(std::move(head), std::move(response), kBodyBytesMax,
                         [this](const http::Head& its, std::string body, const Sent& back) {
                           take(its, std::move(body), back);
                         });
  }

 private:
  void take(const http::Head& head, std::string body, const Sent& response) {
    if (head.path == kKeysPath || head.path.starts_with(std::string(kKeysPath) + "/"))
      return take_keys(head, std::move(body), response);
    const std::string_view path = head.path;
    const auto found = routes_.find(path.substr(0, path.size() - (path.ends_with('/') ? 1 : 0)));
    if (found == routes_.end()) return refuse(*response, 404, "there is no such route");
    const Route& route = *found->second;
    if (!takes_method(*response, head, route.method)) return;
    const std::string_view type = head["content-type"];
    const bool has_body = route.method == "POST";
    if (has_body && !type.empty() && type.find("json") == std::string_view::npos)
      return refuse(*response, 415, "the content type must be application/json");
    if (body.empty() && takes_no_body(route.path)) body = "{}";
    if (!has_body) {
      auto fields = body_of(head.query);
      if (!fields) return refuse(*response, 400, kBadAddress);
      body = *std::move(fields);
    }
    const size_t items = text::Reader::memory_for(body, http::kItemBytes);
    if (const Result<> taken = http::charge_items(*head.charge, items); !taken)
      return refuse(*response, taken.error());
    auto reader = text::Reader::parse(body);
    if (!reader) return refuse(*response, 400, reader.error().text);
    fibers_.spawn("rest", [this, &route, response, admission = head.admission, charge = head.charge,
                           in = *std::move(reader)](Suspend s) {
      if (admission) admission->caller->is_urgent = route.is_urgent;
      if (admission) admission->caller->prepare(s);
      if (admission && !admission->passes(admission->caller->may_enter())) return;
      if (!route.handle) return serve_frames(s, service_, in, *response, admission);
      s.set_charge(charge);
      const auto operations = operations_->for_caller(admission, compat::Refusal::kEndsTheCall);
      Call call{s, *operations, in};
      const Reply reply = route.handle(call);
      if (call.is_wrong()) return refuse(*response, 400, in.wrong());
      respond(*response, reply.status, reply.body);
    });
  }
  void take_keys(const http::Head& head, std::string body, const Sent& response) {
    const std::string_view path = head.path;
    const auto key = http::decoded(path.substr(std::min(path.size(), kKeysPath.size() + 1)),
                                   /*plus_is_blank=*/false);
    auto query = http::read_query(head.query);
    if (!key || !query) return refuse(*response, 400, kBadAddress);
    auto request = std::make_shared<KeysRequest>(
        KeysRequest{head, std::move(body), response, *key, *std::move(query)});
    if (const Result<> checked = check_parameters(*request); !checked)
      return refuse(*response, 400, checked.error().text);
    const bool watches =
        request->query.contains("watch") && (head.method == "GET" || head.method == "HEAD");
    fibers_.spawn(watches ? "watch by http" : "rest", [this, request, watches](Suspend s) {
      s.set_charge(request->head.charge);
      watches
          ? serve_watch(s, service_, *request)
          : serve_keys(
                s, *operations_->for_caller(request->head.admission, compat::Refusal::kEndsTheCall),
                *request);
    });
  }
  static bool takes_no_body(std::string_view path) {
    return path == "/v1/cluster/leave" || path == "/v1/ranges/merge";
  }

  Fibers& fibers_;
  const std::shared_ptr<compat::Operations> operations_;
  node::FrontendApi& service_;
  std::map<std::string_view, const Route*> routes_;  // by path
};

}  // namespace

std::unique_ptr<http::Site> make_site(Fibers& fibers,
                                      std::shared_ptr<compat::Operations> operations,
                                      node::FrontendApi& service) {
  return std::make_unique<Rest>(fibers, std::move(operations), service);
}

}  // namespace kahuna::gateway::rest
