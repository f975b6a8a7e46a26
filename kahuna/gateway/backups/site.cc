#include "kahuna/gateway/backups/site.h"

#include "kahuna/gateway/backups/replies.h"
#include "kahuna/gateway/server/admission.h"
#include "kahuna/gateway/server/json_response.h"
#include "kahuna/node/auth/gate.h"
#include "kahuna/text/reader.h"
#include "kahuna/text/writer.h"
#include "net/codec/grpc/frames.h"
#include "net/codec/grpc/message.h"
#include "net/codec/grpc/responder.h"
#include "net/codec/http/url.h"

namespace kahuna::gateway::backups {
namespace {

constexpr size_t kOrderBytesMax = 16 << 10;
constexpr std::string_view kBackupsPath = "/v1/backups/", kChainEnd = "/chain";
constexpr uint8_t kGrpcInvalidArgument = 3;

struct Route {
  Action action;
  std::string_view method, path, rpc;
};
constexpr Route kRoutes[] = {
    {Action::kFull, "POST", "/v1/backups/full", "/Backups/TakeFullBackup"},
    {Action::kIncremental, "POST", "/v1/backups/incremental", "/Backups/TakeIncrementalBackup"},
    {Action::kCoordinated, "POST", "/v1/backups/coordinated", "/Backups/TakeCoordinatedBackup"},
    {Action::kList, "GET", "/v1/backups", "/Backups/ListBackups"},
    {Action::kChain, "GET", "/v1/backups/ID/chain", "/Backups/GetBackupChain"},
    {Action::kValidate, "POST", "/v1/backups/validate-chain", "/Backups/ValidateChain"},
    {Action::kRestore, "POST", "/v1/restore", "/Backups/Restore"},
    {Action::kCollect, "POST", "/v1/backups/gc", "/Backups/RunBackupGarbageCollection"}};

const Route* route_of(const http::Head& head) {
  std::string_view path = head.path;
  if (path.starts_with(kBackupsPath) && path.substr(kBackupsPath.size()).ends_with(kChainEnd))
    path = "/v1/backups/ID/chain";
  for (const Route& route : kRoutes)
    if ((path == route.path && !grpc::is_grpc(head)) ||
        (path == route.rpc && grpc::is_grpc(head) && head.version >= 20))
      return &route;
  return nullptr;
}

Result<Order> order_of_json(Action action, const http::Head& head, const std::string& body) {
  ASSIGN_OR_RETURN(const rest::Reader in, rest::Reader::parse(body.empty() ? "{}" : body));
  Order order{action, in.text(action == Action::kIncremental ? "parentBackupId" : "leafBackupId"),
              in.text("targetDir"), in.long_integer("targetTimeMs")};
  if (!in.wrong().empty()) return fail(ErrorCode::kInvalid, in.wrong());
  if (action == Action::kChain)
    order.id = head.path.substr(kBackupsPath.size(),
                                head.path.size() - kBackupsPath.size() - kChainEnd.size());
  if (action != Action::kCollect) return order;
  const std::string dry = http::read_query(head.query).value_or(http::Query())["dryRun"];
  order.is_dry = dry == "true" || dry == "True";
  if (order.is_dry || dry == "false" || dry == "False") return order;
  return fail(ErrorCode::kInvalid, "add ?dryRun=true or ?dryRun=false");
}

Result<Order> order_of_protobuf(Action action, std::string_view body) {
  const std::string_view message = body.substr(std::min(body.size(), grpc::frame_head(0).size()));
  const grpc::Fields in(message);
  if (!body.starts_with(grpc::frame_head(message.size())) || !in.is_valid())
    return fail(ErrorCode::kInvalid, "the method takes one uncompressed protobuf message");
  return Order{action, in.text(1), in.text(2), in.number(3), in.flag(1)};
}

void end_call(http::Answer& answer, std::string_view frame, http::Headers trailers) {
  answer.begin(200, {{"content-type", "application/grpc"}});
  if (!frame.empty()) answer.send(frame);
  answer.end(std::move(trailers));
}

void send_refusal(http::Answer& answer, bool is_grpc, const Refusal& refusal,
                  const std::string& text) {
  if (is_grpc)
    return end_call(answer, {},
                    {{"grpc-status", std::to_string(refusal.grpc_code)},
                     {"grpc-message", grpc::percent_encoded(text.substr(0, 1000))},
                     {"kahuna-backup-outcome", refusal.outcome}});
  const std::string problem = rest::Object()
                                  .text("title", refusal.title)
                                  .number("status", refusal.status)
                                  .text("detail", text)
                                  .text("outcome", refusal.outcome)
                                  .json();
  http::respond(answer, refusal.status, problem, {{"x-kahuna-backup-outcome", refusal.outcome}});
}

void serve_order(Suspend s, Desk& desk, const Route& route, const http::Head& head,
                 const std::string& body, http::Answer& answer) {
  if (const auto& admission = head.admission) {
    admission->caller->prepare(s);
    if (!admission->passes(admission->caller->may_administer(std::string(route.path)))) return;
  }
  const bool is_grpc = grpc::is_grpc(head);
  if (!http::takes_method(answer, head, is_grpc ? "POST" : route.method)) return;
  if (!is_grpc && !head["content-type"].empty() && !head["content-type"].contains("json"))
    return http::refuse(answer, 415, "the content type must be application/json");
  const Result<Order> order =
      is_grpc ? order_of_protobuf(route.action, body) : order_of_json(route.action, head, body);
  if (!order || (route.action == Action::kRestore && order->target.empty()))
    return send_refusal(answer, is_grpc,
                        {"InvalidRequest", "Bad Request", 400, kGrpcInvalidArgument},
                        order ? "targetDir is missing" : order.error().text);
  const Result<Outcome> outcome = desk.carry_out(s, *order);
  if (!outcome)
    return send_refusal(answer, is_grpc, refusal_of(outcome.error().code), outcome.error().text);
  const Encoded reply = encode(*order, *outcome, desk.settings());
  if (!is_grpc) return http::respond(answer, 200, reply.json);
  end_call(answer, grpc::frame_head(reply.protobuf.size()) + reply.protobuf,
           {{"grpc-status", "0"}});
}

class BackupSite final : public http::Site {
 public:
  BackupSite(Fibers& fibers, node::Gate& gate, std::shared_ptr<Desk> desk,
             std::unique_ptr<http::Site> others)
      : fibers_(fibers), gate_(gate), desk_(std::move(desk)), others_(std::move(others)) {}

  std::unique_ptr<http::Exchange> open(http::Head head,
                                       std::shared_ptr<http::Answer> answer) override {
    const Route* route = route_of(head);
    if (!route) return others_->open(std::move(head), std::move(answer));
    if (gate_.may_have_users())
      answer = head.admission =
          std::make_shared<http::Admission>(gate_, head, grpc::is_grpc(head), answer);
    return http::collect(std::move(head), std::move(answer), kOrderBytesMax,
                         [this, route](const http::Head& its, const std::string& body,
                                       const std::shared_ptr<http::Answer>& back) {
                           fibers_.spawn("backups", [desk = desk_, route, its = its, body = body,
                                                     back = back](Suspend s) {
                             serve_order(s, *desk, *route, its, body, *back);
                           });
                         });
  }

 private:
  Fibers& fibers_;
  node::Gate& gate_;
  const std::shared_ptr<Desk> desk_;  // fibers may outlive the site
  const std::unique_ptr<http::Site> others_;
};

}  // namespace

http::MakeSite in_front_of(http::MakeSite others, Settings settings) {
  return [others = std::move(others), settings = std::move(settings)](Host& host, Fibers& fibers,
                                                                      node::Service& service) {
    return std::make_unique<BackupSite>(fibers, service.gate(),
                                        std::make_shared<Desk>(host, fibers, service, settings),
                                        others(host, fibers, service));
  };
}

}  // namespace kahuna::gateway::backups
