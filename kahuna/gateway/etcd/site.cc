#include "kahuna/gateway/etcd/site.h"

#include <algorithm>
#include <ranges>

#include "kahuna/gateway/etcd/dispatcher.h"
#include "kahuna/gateway/etcd/json_call.h"
#include "kahuna/gateway/etcd/metrics.h"
#include "kahuna/gateway/etcd/tokens.h"
#include "kahuna/gateway/grpc/health.h"
#include "kahuna/gateway/operators/probes.h"
#include "kahuna/gateway/operators/site.h"
#include "kahuna/gateway/server/admission.h"
#include "kahuna/node/auth/gate.h"
#include "kahuna/text/writer.h"

namespace kahuna::gateway::etcd {
namespace {

// With this parameter etcd checks the member alone, and needs no quorum. Liveness probes set it.
bool is_serializable(std::string_view query) {
  return std::ranges::any_of(std::views::split(query, '&'), [](const auto& part) {
    return std::string_view(part.begin(), part.end()) == "serializable=true";
  });
}

class EtcdSite final : public http::Site {
 public:
  EtcdSite(ServerContext& context, const PortBinding& binding)
      : context_(context),
        space_(context.space(binding.port != 0 ? binding.keyspace : keyspace::kDefaultName)),
        port_(binding.port),
        operators_(operators::make_site(*context.host.clock, context.service,
                                        metrics_of(context, space_))) {}

  std::unique_ptr<http::Exchange> open(http::Head head,
                                       std::shared_ptr<http::Response> response) override {
    const bool is_grpc = head.version == 20 && grpc::is_grpc(head);
    if (is_grpc && head.method == "POST" && grpc::is_health_call(head.path))
      return open_health(head.path, std::move(response));
    const Method* method = find_method(head.path, is_grpc);
    if (method && head.method == "POST")
      return open_call(*method, head, is_grpc, std::move(response));
    if (head.path == "/metrics" || operators::is_probe(head.path)) {
      if (node::Gate& gate = context_.service.gate(); gate.may_have_users())
        response = head.admission = std::make_shared<http::Admission>(gate, head, false, response);
      return operators_->open(std::move(head), std::move(response));
    }
    auto on_whole = [this, method](const http::Head& its, const std::string&,
                                   const std::shared_ptr<http::Response>& back) {
      if (!method) return show_page(its, back);
      back->respond(405, {{"allow", "POST"}, {"content-type", "application/json"}},
                    json_of({Code::kUnimplemented, "kahuna: this path is for POST"}));
    };
    return http::collect(std::move(head), std::move(response), kRequestBytesMax, on_whole);
  }

 private:
  std::unique_ptr<http::Exchange> open_call(const Method& method, const http::Head& head,
                                            bool is_grpc,
                                            std::shared_ptr<http::Response> response) {
    Clock& clock = *context_.host.clock;
    auto responder = std::make_shared<grpc::Responder>(
        clock,
        is_grpc ? std::move(response) : response_in_json(clock, method, head, std::move(response)),
        head.charge);
    // A short call ends by the frontend's own timeout, and needs no timer.
    if (method.span != Span::kShort)
      if (const auto timeout = grpc::parse_timeout(head["grpc-timeout"]))
        responder->finish_at(clock.now() + *timeout);
    auto call = std::make_shared<Call>(context_, method, responder);
    call->space = &space_;
    call->port = port_;
    call->is_encrypted = head.stream->is_encrypted();
    call->needs_leader = head[is_grpc ? "hasleader" : "grpc-metadata-hasleader"] == "true";
    read_credentials(*call, head);
    auto frames = grpc::make_call(clock, std::move(responder), dispatch(call));
    return is_grpc ? std::move(frames) : request_in_json(std::move(call), std::move(frames));
  }

  std::unique_ptr<http::Exchange> open_health(std::string_view path,
                                              std::shared_ptr<http::Response> response) {
    Clock& clock = *context_.host.clock;
    auto responder = std::make_shared<grpc::Responder>(clock, std::move(response));
    return grpc::make_call(
        clock, responder,
        grpc::handle_health(clock, context_.service, responder, path, has_service));
  }

  void show_page(const http::Head& head, const std::shared_ptr<http::Response>& response) {
    const std::string_view path = head.path;
    if ((path == "/version" || path == "/health") && head.method != "GET" && head.method != "HEAD")
      return response->respond(405, {{"allow", "GET, HEAD"}, {"content-type", "application/json"}},
                               json_of({Code::kUnimplemented, "kahuna: this path is for GET"}));
    if (path == "/version")
      return respond_json(*response, 200,
                          text::Object()
                              .text("etcdserver", kEtcdVersion)
                              .text("etcdcluster", kEtcdSeries)
                              .text("storage", kEtcdSeries)
                              .json());
    if (path != "/health")
      return respond_json(
          *response, 404,
          json_of(
              {Code::kNotFound, "kahuna: there is no such path; this port serves etcd's API v3"}));
    const auto report = [response](const Result<Reply>& reply) {
      respond_json(*response, reply ? 200 : 503,
                   text::Object()
                       .text("health", reply ? "true" : "false")
                       .text("reason", reply ? "" : "RAFT NO LEADER")
                       .json());
    };
    if (is_serializable(head.query)) return report(Reply());
    space_.submit({.what = Request::What::kStatus}, report, kPollTimeout);
  }

  ServerContext& context_;
  Space& space_;
  const uint16_t port_;
  const std::unique_ptr<http::Site> operators_;
};

}  // namespace

std::unique_ptr<http::Site> make_site(ServerContext& context, const PortBinding& binding) {
  return http::with_policy(std::make_unique<EtcdSite>(context, binding), context.options.policy,
                           context.service.gate());
}

}  // namespace kahuna::gateway::etcd
