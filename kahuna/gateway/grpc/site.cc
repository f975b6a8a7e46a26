#include "kahuna/gateway/grpc/site.h"

#include <algorithm>
#include <utility>

#include "kahuna/gateway/grpc/handlers.h"
#include "kahuna/gateway/grpc/health.h"
#include "kahuna/gateway/server/admission.h"

namespace kahuna::gateway::grpc {
namespace {

// Operations end earlier. Most clients name no deadline, and would wait for ever.
constexpr Duration kDefaultTimeout = Duration::seconds(60);

std::vector<Method> joined(std::initializer_list<std::span<const Method>> lists) {
  std::vector<Method> all;
  for (const std::span<const Method> list : lists) all.insert(all.end(), list.begin(), list.end());
  return all;
}

class GrpcSite final : public http::Site {
 public:
  explicit GrpcSite(Context context) : context_(std::move(context)) {}

  std::unique_ptr<http::Exchange> open(http::Head head,
                                       std::shared_ptr<http::Response> response) override {
    if (head.version < 20 || head.method != "POST") {
      response->respond(400, {{"content-type", "text/plain"}}, "gRPC needs POST and HTTP/2\n");
      return std::make_unique<http::DiscardedBody>();
    }
    auto responder = std::make_shared<Responder>(context_.clock, std::move(response), head.charge);
    const std::string_view encoding = head["grpc-encoding"], timeout = head["grpc-timeout"];
    const auto limit = parse_timeout(timeout);
    std::shared_ptr<Handler> handler;
    if (!encoding.empty() && encoding != "identity" && encoding != "gzip") {
      responder->finish(Code::kUnimplemented, "messages may be compressed only with gzip");
    } else if (!timeout.empty() && !limit) {
      responder->finish(Code::kInvalidArgument, "grpc-timeout is malformed");
    } else {
      if (limit) responder->finish_at(context_.clock.now() + *limit);
      handler = handle(head, responder, limit.has_value());
      if (!handler) responder->finish(Code::kUnimplemented, "there is no method " + head.path);
    }
    if (!handler) return std::make_unique<http::DiscardedBody>();
    return make_call(context_.clock, std::move(responder), std::move(handler));
  }

 private:
  // Null: there is no such method.
  std::shared_ptr<Handler> handle(const http::Head& head,
                                  const std::shared_ptr<Responder>& responder, bool has_deadline) {
    const std::string_view path = head.path;
    const size_t slash = path.rfind('/');
    if (slash == 0 || slash == std::string_view::npos) return nullptr;
    const std::string_view service_name = path.substr(1, slash - 1), name = path.substr(slash + 1);
    if (is_health_call(path))
      return handle_health(context_.clock, context_.service, responder, path,
                           [this](std::string_view known) { return find(known) != nullptr; });
    if ((service_name == "grpc.reflection.v1.ServerReflection" ||
         service_name == "grpc.reflection.v1alpha.ServerReflection") &&
        name == "ServerReflectionInfo")
      return handle_reflection(responder);
    if (path == "/KeyValuer/Watch") return handle_watches(context_of(head), responder);
    const Service* service = find(service_name);
    if (!service) return nullptr;
    if (!name.empty() && name == service->batch)
      return handle_batch(context_of(head, compat::Refusal::kFailsTheOperation), responder,
                          *service);
    const auto method = std::ranges::find(service->methods, name, &Method::name);
    if (method == service->methods.end()) return nullptr;
    if (!has_deadline && method->run) responder->finish_at(context_.clock.now() + kDefaultTimeout);
    if (head.admission) head.admission->caller->is_urgent = method->is_urgent;
    return handle_method(context_of(head), responder, *method);
  }
  Context context_of(const http::Head& head,
                     compat::Refusal refusal = compat::Refusal::kEndsTheCall) const {
    Context its = context_;
    its.operations = context_.operations->for_caller(head.admission, refusal);
    its.admission = head.admission;
    return its;
  }

  const Service* find(std::string_view name) const {
    const auto found = std::ranges::find(services_, name, &Service::name);
    return found == services_.end() ? nullptr : &*found;
  }

  const Context context_;
  const std::vector<Service> services_{
      {"KeyValuer", "BatchClientKeyValueRequests",
       joined({key_methods(), session_methods(), key_range_methods()})},
      {"Locker", "BatchClientLockRequests", joined({lock_methods()})},
      {"Sequencer", "", joined({sequence_methods()})},
      {"Cluster", "", joined({cluster_methods()})}};
};

}  // namespace

std::unique_ptr<http::Site> make_site(Host& host, Fibers& fibers,
                                      std::shared_ptr<compat::Operations> operations,
                                      node::FrontendApi& service) {
  return std::make_unique<GrpcSite>(Context{.clock = *host.clock,
                                            .scheduler = *host.scheduler,
                                            .fibers = fibers,
                                            .operations = std::move(operations),
                                            .service = service});
}

}  // namespace kahuna::gateway::grpc
