#include "kahuna/gateway/grpc/health.h"

#include <utility>

#include "kahuna/gateway/operators/probes.h"
#include "kahuna/node/api/frontend_api.h"
#include "net/codec/grpc/message.h"
#include "schemas/protobuf_generated.h"

namespace kahuna::gateway::grpc {
namespace {

constexpr std::string_view kHealthCheck = "/grpc.health.v1.Health/Check",
                           kHealthWatch = "/grpc.health.v1.Health/Watch";

using HealthStatus = healthpb::HealthCheckResponseServingStatus;

class Health final : public Handler, public std::enable_shared_from_this<Health> {
 public:
  Health(Clock& clock, node::FrontendApi& service, std::shared_ptr<Responder> responder,
         bool watches, std::function<bool(std::string_view)> has_service)
      : service_(service),
        responder_(std::move(responder)),
        watches_(watches),
        has_service_(std::move(has_service)),
        timer_(clock) {}

  void on_message(Message message) override {
    const Fields request(message.bytes);
    if (std::exchange(has_request_, true) || message.is_cut || !request.is_valid())
      return responder_->finish(Code::kInvalidArgument, "the method takes one protobuf message");
    const std::string name = request.text(healthpb::HealthCheckRequest::kService);
    if (name == "liveness") return report(HealthStatus::kServing);
    if (name.empty() || name == "readiness" || name == "grpc.health.v1.Health" ||
        has_service_(name))
      return check_readiness();
    if (watches_) return report(HealthStatus::kServiceUnknown);
    responder_->finish(Code::kNotFound, "there is no service of that name");
  }
  void on_half_close() override {
    if (!has_request_) responder_->finish(Code::kInvalidArgument, "the request is missing");
  }
  void on_closing() override {
    if (!watches_) return;
    report(HealthStatus::kNotServing);
    responder_->finish(Code::kOk);
  }

 private:
  static constexpr Duration kInterval = Duration::seconds(1);

  // A watch repeats the check until its client leaves.
  void check_readiness() {
    service_.collect_status([weak = weak_from_this()](const node::NodeStatus& status) {
      const auto self = weak.lock();
      if (!self) return;
      self->report(operators::answer_poll(self->service_, status) ? HealthStatus::kServing
                                                                  : HealthStatus::kNotServing);
      if (self->responder_->is_open())
        self->timer_.start_after(kInterval, [health = self.get()] { health->check_readiness(); });
    });
  }
  void report(uint8_t status) {
    if (std::exchange(reported_, status) != status)
      responder_->send(Writer().number(healthpb::HealthCheckResponse::kStatus, status).take());
    watches_ ? responder_->response().set_open_ended() : responder_->finish(Code::kOk);
  }

  node::FrontendApi& service_;
  const std::shared_ptr<Responder> responder_;
  const bool watches_;
  const std::function<bool(std::string_view)> has_service_;
  bool has_request_ = false;
  int reported_ = 0;
  Timer timer_;
};

}  // namespace

bool is_health_call(std::string_view path) {
  return path == kHealthCheck || path == kHealthWatch;
}

std::shared_ptr<Handler> handle_health(Clock& clock, node::FrontendApi& service,
                                       std::shared_ptr<Responder> responder, std::string_view path,
                                       std::function<bool(std::string_view)> has_service) {
  return std::make_shared<Health>(clock, service, std::move(responder), path == kHealthWatch,
                                  std::move(has_service));
}

}  // namespace kahuna::gateway::grpc
