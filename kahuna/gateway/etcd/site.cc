#include "kahuna/gateway/etcd/site.h"

#include <algorithm>
#include <ranges>

#include "kahuna/gateway/etcd/dispatcher.h"
#include "kahuna/gateway/etcd/json_call.h"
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
bool asks_serializable(std::string_view query) {
  return std::ranges::any_of(std::views::split(query, '&'), [](const auto& part) {
    return std::string_view(part.begin(), part.end()) == "serializable=true";
  });
}

class EtcdSite final : public http::Site {
 public:
  EtcdSite(House& house, const Entrance& entrance)
      : house_(house),
        space_(house.space(entrance.port != 0 ? entrance.keyspace : keyspace::kDefaultName)),
        port_(entrance.port),
        operators_(operators::make_site(house.service)) {}

  std::unique_ptr<http::Exchange> open(http::Head head,
                                       std::shared_ptr<http::Answer> answer) override {
    const bool is_grpc = head.version == 20 && grpc::is_grpc(head);
    if (is_grpc && head.method == "POST" && grpc::is_health_call(head.path))
      return open_health(head.path, std::move(answer));
    const Method* method = find_method(head.path, is_grpc);
    if (method && head.method == "POST")
      return open_call(*method, head, is_grpc, std::move(answer));
    if (head.path == "/metrics" || operators::is_probe(head.path)) {
      if (node::Gate& gate = house_.service.gate(); gate.may_have_users())
        answer = head.admission = std::make_shared<http::Admission>(gate, head, false, answer);
      return operators_->open(std::move(head), std::move(answer));
    }
    auto on_whole = [this, method](const http::Head& its, const std::string&,
                                   const std::shared_ptr<http::Answer>& back) {
      if (!method) return show_page(its, back);
      back->respond(405, {{"allow", "POST"}, {"content-type", "application/json"}},
                    json_of({Code::kUnimplemented, "kahuna: this path is for POST"}));
    };
    return http::collect(std::move(head), std::move(answer), kRequestBytesMax, on_whole);
  }

 private:
  std::unique_ptr<http::Exchange> open_call(const Method& method, const http::Head& head,
                                            bool is_grpc, std::shared_ptr<http::Answer> answer) {
    Clock& clock = *house_.host.clock;
    auto line = std::make_shared<grpc::Line>(
        clock, is_grpc ? std::move(answer) : answer_in_json(method, std::move(answer)),
        head.charge);
    // A short call ends by the door's own patience, and needs no timer.
    if (method.span != Span::kShort)
      if (const auto timeout = grpc::parse_timeout(head["grpc-timeout"]))
        line->finish_at(clock.now() + *timeout);
    auto call = std::make_shared<Call>(house_, method, line);
    call->space = &space_;
    call->port = port_;
    call->needs_leader = head[is_grpc ? "hasleader" : "grpc-metadata-hasleader"] == "true";
    read_credentials(*call, head);
    auto frames = grpc::make_call(clock, std::move(line), receive(call));
    return is_grpc ? std::move(frames) : request_in_json(std::move(call), std::move(frames));
  }

  std::unique_ptr<http::Exchange> open_health(std::string_view path,
                                              std::shared_ptr<http::Answer> answer) {
    Clock& clock = *house_.host.clock;
    auto line = std::make_shared<grpc::Line>(clock, std::move(answer));
    return grpc::make_call(clock, line,
                           grpc::handle_health(clock, house_.service, line, path, has_service));
  }

  void show_page(const http::Head& head, const std::shared_ptr<http::Answer>& answer) {
    const std::string_view path = head.path;
    if ((path == "/version" || path == "/health") && head.method != "GET" && head.method != "HEAD")
      return answer->respond(405, {{"allow", "GET, HEAD"}, {"content-type", "application/json"}},
                             json_of({Code::kUnimplemented, "kahuna: this path is for GET"}));
    if (path == "/version")
      return respond_json(*answer, 200,
                          rest::Object()
                              .text("etcdserver", kEtcdVersion)
                              .text("etcdcluster", kEtcdSeries)
                              .text("storage", kEtcdSeries)
                              .json());
    if (path != "/health")
      return respond_json(
          *answer, 404,
          json_of(
              {Code::kNotFound, "kahuna: there is no such path; this port serves etcd's API v3"}));
    const auto tell = [answer](const Result<Reply>& reply) {
      respond_json(*answer, reply ? 200 : 503,
                   rest::Object()
                       .text("health", reply ? "true" : "false")
                       .text("reason", reply ? "" : "RAFT NO LEADER")
                       .json());
    };
    if (asks_serializable(head.query)) return tell(Reply());
    space_.ask({.what = Ask::What::kStatus}, tell, kPollPatience);
  }

  House& house_;
  Space& space_;
  const uint16_t port_;
  const std::unique_ptr<http::Site> operators_;
};

}  // namespace

std::unique_ptr<http::Site> make_site(House& house, const Entrance& entrance) {
  return http::with_policy(std::make_unique<EtcdSite>(house, entrance), house.options.policy,
                           house.service.gate());
}

}  // namespace kahuna::gateway::etcd
