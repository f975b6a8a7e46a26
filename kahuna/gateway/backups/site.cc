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
#include "schemas/protobuf_generated.h"

namespace kahuna::gateway::backups {
namespace {

constexpr size_t kBodyBytesMax = 16 << 10;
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

Result<Job> job_of_json(Action action, const http::Head& head, const std::string& body) {
  ASSIGN_OR_RETURN(const text::Reader in, text::Reader::parse(body.empty() ? "{}" : body));
  Job job{action, in.text(action == Action::kIncremental ? "parentBackupId" : "leafBackupId"),
          in.text("targetDir"), in.long_integer("targetTimeMs")};
  if (in.has("skipSequences")) job.skipped_numbers = in.long_integer("skipSequences");
  if (!in.wrong().empty()) return fail(ErrorCode::kInvalid, in.wrong());
  if (action == Action::kChain)
    job.id = head.path.substr(kBackupsPath.size(),
                              head.path.size() - kBackupsPath.size() - kChainEnd.size());
  if (action != Action::kCollect) return job;
  const std::string dry = http::read_query(head.query).value_or(http::Query())["dryRun"];
  job.is_dry = dry == "true" || dry == "True";
  if (job.is_dry || dry == "false" || dry == "False") return job;
  return fail(ErrorCode::kInvalid, "add ?dryRun=true or ?dryRun=false");
}

Result<Job> job_of_protobuf(Action action, std::string_view body) {
  grpc::FrameReader reader;
  reader.add(as_bytes(body));
  ASSIGN_OR_RETURN(const std::optional<grpc::Message> message, reader.next());
  const bool is_one = message && !message->is_cut && message->bytes.size() <= kBodyBytesMax &&
                      reader.kept_bytes() == 0;
  const grpc::Fields in(is_one ? std::string_view(message->bytes) : std::string_view());
  if (!is_one || !in.is_valid())
    return fail(ErrorCode::kInvalid, "the method takes one protobuf message of up to 16 KiB");
  // Every request with the id of a backup has it under the same number.
  using In = pb::RestoreRequest;
  return Job{action, in.text(In::kLeafBackupId), in.text(In::kTargetDir),
             in.number(In::kTargetTimeMs), in.flag(pb::BackupGcRequest::kDryRun)};
}

void end_call(http::Response& response, std::string_view frame, http::Headers trailers) {
  response.begin(200, {{"content-type", "application/grpc"}});
  if (!frame.empty()) response.send(frame);
  response.end(std::move(trailers));
}

void send_refusal(http::Response& response, bool is_grpc, const Refusal& refusal,
                  const std::string& text) {
  if (is_grpc)
    return end_call(response, {},
                    {{"grpc-status", std::to_string(refusal.grpc_code)},
                     {"grpc-message", grpc::percent_encoded(text.substr(0, 1000))},
                     {"kahuna-backup-outcome", refusal.outcome}});
  const std::string problem = text::Object()
                                  .text("title", refusal.title)
                                  .number("status", refusal.status)
                                  .text("detail", text)
                                  .text("outcome", refusal.outcome)
                                  .json();
  http::respond(response, refusal.status, problem, {{"x-kahuna-backup-outcome", refusal.outcome}});
}

// These jobs read every keyspace, as `kahuna backup` does. The others only touch the node's files,
// and also work without a quorum.
bool takes_backup(Action action) {
  return action == Action::kFull || action == Action::kIncremental ||
         action == Action::kCoordinated;
}

Result<> authorize_job(Suspend s, node::Gate& gate, const Route& route,
                       const std::shared_ptr<node::Caller>& caller) {
  caller->prepare(s);
  RETURN_IF_ERROR(caller->may_administer(std::string(route.path)));
  if (gate.has_users() || !takes_backup(route.action)) return {};
  const node::Request dump{.command = {.kind = partition::kDump}};
  return await<Result<>>(s,
                         [&](auto done) { gate.keyspaces.check(caller, dump, std::move(done)); });
}

void serve_job(Suspend s, node::Gate& gate, Runner& runner, const Route& route,
               const http::Head& head, const std::string& body, http::Response& response) {
  if (const auto& admission = head.admission;
      admission && !admission->passes(authorize_job(s, gate, route, admission->caller)))
    return;
  const bool is_grpc = grpc::is_grpc(head);
  if (!http::takes_method(response, head, is_grpc ? "POST" : route.method)) return;
  if (!is_grpc && !head["content-type"].empty() && !head["content-type"].contains("json"))
    return http::refuse(response, 415, "the content type must be application/json");
  const Result<Job> job =
      is_grpc ? job_of_protobuf(route.action, body) : job_of_json(route.action, head, body);
  if (!job || (route.action == Action::kRestore && job->target.empty()))
    return send_refusal(response, is_grpc,
                        {"InvalidRequest", "Bad Request", 400, kGrpcInvalidArgument},
                        job ? "targetDir is missing" : job.error().text);
  const Result<Outcome> outcome = runner.execute(s, *job);
  if (!outcome)
    return send_refusal(response, is_grpc, refusal_of(outcome.error().code), outcome.error().text);
  const Encoded reply = encode(*job, *outcome, runner.settings());
  if (!is_grpc) return http::respond(response, 200, reply.json);
  end_call(response, grpc::frame_head(reply.protobuf.size()) + reply.protobuf,
           {{"grpc-status", "0"}});
}

class BackupSite final : public http::Site {
 public:
  BackupSite(Fibers& fibers, node::Gate& gate, std::shared_ptr<Runner> runner,
             std::unique_ptr<http::Site> others)
      : fibers_(fibers), gate_(gate), runner_(std::move(runner)), others_(std::move(others)) {}

  std::unique_ptr<http::Exchange> open(http::Head head,
                                       std::shared_ptr<http::Response> response) override {
    const Route* route = route_of(head);
    if (!route) return others_->open(std::move(head), std::move(response));
    if (gate_.may_have_users() || takes_backup(route->action))
      response = head.admission =
          std::make_shared<http::Admission>(gate_, head, grpc::is_grpc(head), response);
    return http::collect(std::move(head), std::move(response), kBodyBytesMax,
                         [this, route](const http::Head& its, const std::string& body,
                                       const std::shared_ptr<http::Response>& back) {
                           fibers_.spawn("backups",
                                         [&gate = gate_, runner = runner_, route, its = its,
                                          body = body, back = back](Suspend s) {
                                           serve_job(s, gate, *runner, *route, its, body, *back);
                                         });
                         });
  }

 private:
  Fibers& fibers_;
  node::Gate& gate_;
  const std::shared_ptr<Runner> runner_;  // fibers may outlive the site
  const std::unique_ptr<http::Site> others_;
};

}  // namespace

http::MakeSite with_backups(http::MakeSite others, Settings settings) {
  return [others = std::move(others), settings = std::move(settings)](Host& host, Fibers& fibers,
                                                                      node::FrontendApi& service) {
    return std::make_unique<BackupSite>(fibers, service.gate(),
                                        std::make_shared<Runner>(host, fibers, service, settings),
                                        others(host, fibers, service));
  };
}

}  // namespace kahuna::gateway::backups
