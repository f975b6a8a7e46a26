#include "sim/etcd/caller.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "sim/etcd/model.h"
#include "sim/etcd/wire.h"
#include "sim/etcd/workload.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim::etcd {

Operation operation_of(const Request& request, uint64_t arrival, History& history) {
  const Rpc rpc = request.rpc;
  const bool reads = rpc == Rpc::kTimeToLive || rpc == Rpc::kLeader ||
                     rpc >= Rpc::kSerializableRange ||
                     (rpc == Rpc::kStep && request.step.what == Step::What::kRange);
  return {.family = family(),
          .writes = !reads,
          .argument = request.lease,
          .function = reads ? Function::kRead : Function::kWrite,
          .arrival = arrival,
          .key = history.name(std::string(keyspace::kNamePrefix) + "default")};
}

Caller::Caller(Issuer& issuer, Duration timeout, RandomStream random)
    : issuer_(issuer),
      transcript_(*issuer.state().history.transcript()),
      timeout_(timeout),
      random_(random) {}

Moment Caller::moment() {
  const WorkloadState& state = issuer_.state();
  return {++transcript_.moments, state.fastest_clock(state.true_time_context)};
}

void Caller::after(Duration wait, std::function<void()> task) {
  Clock& clock = *issuer_.host().clock;
  clock.call_at(clock.now() + wait, [alive = std::weak_ptr(alive_), task = std::move(task)] {
    if (!alive.expired()) task();
  });
}

void Caller::post(Connection::Post post) {
  issuer_.state().requests.count(std::string(post.path));
  std::erase_if(connections_, [](const auto& each) { return each->is_closed(); });
  const std::vector<Address>& nodes = issuer_.endpoints();
  Address address{std::exchange(next_host_, {}), kEtcdPort};
  if (address.host.empty())
    address.host = nodes[node_.value_or(random_.below(nodes.size())) % nodes.size()].host;
  const bool needs_grpc = post.path == kRangeStreamPath;
  for (const auto& each : connections_)
    if (each->is_idle() && each->address() == address && (each->is_grpc() || !needs_grpc))
      return each->post(std::move(post));
  const bool speaks_grpc =
      needs_grpc || random_.chance(issuer_.state().workload.etcd->grpc_percent, 100);
  connections_.push_back(std::make_unique<Connection>(
      issuer_, address,
      speaks_grpc ? make_grpc_codec(address.host) : make_json_codec(address.host)));
  connections_.back()->post(std::move(post));
}

void Caller::call(Request request, uint64_t arrival, Done done) {
  if (is_stopped_) return;
  const OperationNumber number =
      issuer_.begin(operation_of(request, arrival, issuer_.state().history));
  Call& call = transcript_.calls.emplace_back(number, std::move(request), Answer(), moment());
  auto on_end = [this, &call, done = std::move(done)](Connection::End how, std::string_view body) {
    end(call, how, body);
    note_failure(call, how);
    if (done) done(call);
  };
  const Rpc rpc = call.request.rpc;
  post({.path = "/v3/" + std::string(path_of(call.request)),
        .body = body_of(call.request),
        .timeout = timeout_,
        .on_end = std::move(on_end),
        .must_be_answered =
            rpc != Rpc::kLock && rpc != Rpc::kCampaign && rpc != Rpc::kHash && !node_});
}

void Caller::end(Call& call, Connection::End how, std::string_view body) {
  Answer& answer = call.answer;
  const Request& request = call.request;
  call.ended = moment();
  if (how == Connection::End::kAnswered) answer = answer_in(body, request);
  if (how == Connection::End::kNotSent) answer.outcome = Outcome::kFailed;
  revision_ = std::max(revision_, answer.revision);
  if (call.is_ok() && (request.rpc == Rpc::kLock || request.rpc == Rpc::kCampaign))
    transcript_.claims.push_back({request.name, request.lease, call.begun, call.ended});
  if (call.is_ok())
    return issuer_.end(call.operation, {has_written(request.step, answer.step), answer.revision,
                                        answer.step.count});
  const ErrorCode code = answer.outcome == Outcome::kRefused  ? ErrorCode::kInvalid
                         : answer.outcome == Outcome::kFailed ? ErrorCode::kUnavailable
                                                              : ErrorCode::kUnknown;
  issuer_.give_up(call.operation, {code, answer.error});
}

void Caller::note_failure(const Call& call, Connection::End how) {
  constexpr Duration kServerTimeout = Duration::seconds(7);
  const Answer& answer = call.answer;
  if (call.is_ok() || answer.outcome == Outcome::kRefused ||
      answer.error == "election: no leader" || answer.error == "mutex: session is expired")
    return;
  History& history = issuer_.state().history;
  const Operation& op = history.operations()[call.operation];
  FailedRequest failed{.api = Api::kEtcd,
                       .request = fmt::format("#{} {}", call.operation, path_of(call.request)),
                       .error = {op.error, answer.error},
                       .began = op.invoked_at,
                       .ended = op.completed_at,
                       .timeout = kServerTimeout};
  if (how == Connection::End::kNotSent) failed.error.text = "not sent";
  if (how == Connection::End::kBroken) failed.error.text = "no reply";
  if (how == Connection::End::kTimedOut) {
    // These wait for as long as another client holds the name.
    if (call.request.rpc == Rpc::kLock || call.request.rpc == Rpc::kCampaign) return;
    failed.error = {ErrorCode::kTimeout, "no reply in time"};
    failed.timeout = timeout_;
  }
  history.note_failure(std::move(failed));
}

void Caller::ask(std::string_view path, std::string body,
                 std::function<void(std::string_view reply)> on_reply) {
  if (is_stopped_) return;
  post({.path = "/v3/" + std::string(path),
        .body = std::move(body),
        .timeout = timeout_,
        .on_end = [on_reply = std::move(on_reply)](Connection::End how, std::string_view reply) {
          if (how == Connection::End::kAnswered) on_reply(reply);
        }});
}

void Caller::observe(const std::string& name, Duration span) {
  auto on_line = [this,
                  &kept = transcript_.observations.emplace_back(name)](std::string_view line) {
    const auto notice = notice_in(line);
    if (notice) kept.notices.emplace_back(*notice).at = moment();
    return notice.has_value();
  };
  post({"/v3/election/observe", body_of(Request{Rpc::kLeader, {}, name}), span, std::move(on_line),
        [](Connection::End, std::string_view) {}});
}

void Caller::watch(Watch watch, Duration span, std::function<bool(const Notice&)> on_notice,
                   std::function<void()> on_end) {
  Watch& kept = transcript_.watches.emplace_back(std::move(watch));
  auto on_line = [this, &kept, on_notice = std::move(on_notice)](std::string_view line) {
    auto notice = notice_in(line);
    if (!notice) return false;
    notice->at = moment();
    revision_ = std::max(revision_, notice->revision);
    const Notice& last = kept.notices.emplace_back(*std::move(notice));
    return on_notice(last) && last.what != Notice::What::kCompacted;
  };
  post({"/v3/watch", body_of(kept), span, std::move(on_line),
        [on_end = std::move(on_end)](Connection::End, std::string_view) { on_end(); }});
}

}  // namespace kahuna::sim::etcd
