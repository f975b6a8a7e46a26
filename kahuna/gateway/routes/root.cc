#include "kahuna/gateway/routes/root.h"

#include <utility>

#include "kahuna/gateway/compat/operations.h"
#include "kahuna/gateway/grpc/site.h"
#include "kahuna/gateway/operators/site.h"
#include "kahuna/gateway/rest/site.h"
#include "kahuna/gateway/server/admission.h"
#include "kahuna/gateway/server/json_response.h"
#include "kahuna/gateway/v1/openapi.h"
#include "kahuna/gateway/v1/site.h"
#include "kahuna/node/api/frontend_api.h"
#include "kahuna/node/auth/gate.h"
#include "net/codec/grpc/responder.h"

namespace kahuna::gateway::http {
namespace {

constexpr size_t kBodyBytesMax = size_t{4} << 20;

void serve_openapi(const Head& head, const std::string&, const std::shared_ptr<Response>& back) {
  static const std::string document = rest::openapi(v1::openapi_paths(), v1::openapi_schemas());
  if (takes_method(*back, head, "GET")) respond(*back, 200, document);
}

class Root final : public Site {
 public:
  Root(Host& host, Fibers& fibers, node::FrontendApi& service)
      : gate_(service.gate()),
        backend_(compat::make_backend(host, fibers, service)),
        rest_(rest::make_site(fibers, compat::make_operations(backend_, "rest"), service)),
        grpc_(grpc::make_site(host, fibers, compat::make_operations(backend_, "grpc"), service)),
        v1_(v1::make_site(host, fibers, service)),
        operators_(operators::make_site(*host.clock, service)) {}

  std::unique_ptr<Exchange> open(Head head, std::shared_ptr<Response> response) override {
    if (gate_.may_have_users())
      response = head.admission =
          std::make_shared<Admission>(gate_, head, grpc::is_grpc(head), response);
    if (head.path.starts_with(v1::kPathPrefix))
      return v1_->open(std::move(head), std::move(response));
    if (grpc::is_grpc(head)) return grpc_->open(std::move(head), std::move(response));
    if (head.path == "/v1/openapi.json")
      return collect(std::move(head), std::move(response), kBodyBytesMax, &serve_openapi);
    if (head.path.starts_with("/v1/")) return rest_->open(std::move(head), std::move(response));
    if (operators::is_for_operators(head.path))
      return operators_->open(std::move(head), std::move(response));
    return collect(std::move(head), std::move(response), kBodyBytesMax,
                   [](const Head&, const std::string&, const std::shared_ptr<Response>& back) {
                     back->respond(404, {{"content-type", "text/plain"}},
                                   "there is nothing here\n");
                   });
  }

 private:
  node::Gate& gate_;
  const std::shared_ptr<compat::Backend> backend_;
  std::unique_ptr<Site> rest_, grpc_, v1_, operators_;
};

}  // namespace

std::unique_ptr<Site> make_root(Host& host, Fibers& fibers, node::FrontendApi& service) {
  return std::make_unique<Root>(host, fibers, service);
}

}  // namespace kahuna::gateway::http
