// The way of a client's request through admission (S11 of service.h).

#include <algorithm>
#include <utility>

#include "kahuna/node/admission/admission.h"
#include "kahuna/node/api/withdrawal.h"
#include "kahuna/node/routing/service.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

// A connection with so few requests may queue them also on a loop whose queue is full.
constexpr size_t kFewRequests = 16;

std::pair<uint64_t, uint64_t> operation_key(const Request& request) {
  return {request.command.operation.client, request.command.operation.sequence};
}

// A client that has only closed its sending side still gets its small reads.
bool is_unwanted(const Request& request, const Responder& responder) {
  return responder.is_abandoned() && (reads_a_page(request.kind()) || !responder.is_there());
}

}  // namespace

void Service::ask(Request&& request, CountedPtr<Responder> responder, uint64_t id) {
  Meter::Begun begun;
  if (responder->is_counted()) begun = meter_.begin(operation_of(request.kind()));
  request.crossings = 0;
  set_deadline(request);
  Flow* flow = Flow::of(responder->account());
  Origin origin{std::move(responder), id, begun};
  if (!flow) {
    // A step of an admitted request may be a copy of that request.
    if (!request.forwarded || request.own) request.client = {};
    return ask_admitted(request, std::move(origin));
  }
  request.client = {};
  std::optional<Demand> demand =
      view_.is_open() ? demand_of(request, view_.map()->size()) : std::nullopt;
  if (!demand) return ask(request, std::move(origin));
  admission_->note_deadline(*flow, request.deadline);
  origin.permit = admission_->open(*flow, *demand);
  const bool is_admitted = admission_->try_admit(origin.permit);
  // Another node cannot tell the release of a keyspace from a deletion, and would queue it.
  if (!is_admitted || !request.is_release)
    request.client = {flow->id, flow->user_hash, demand->work_us, !flow->is_sparse(now())};
  is_admitted ? ask(request, std::move(origin)) : await_admission(request, std::move(origin));
}

// The request is the node's own, or another node or loop has admitted it.
void Service::ask_admitted(Request& request, Origin&& origin) {
  if (!unadmitted_locks_.empty() && request.kind() == kWithdrawRequest) admit_withdrawn(request);
  if (request.client.connection == 0 || !view_.is_open()) return ask(request, std::move(origin));
  const std::optional<Demand> demand = demand_of(request, view_.map()->size());
  if (!demand) return ask(request, std::move(origin));
  origin.permit = admission_->open(request.client, *demand);
  admission_->try_admit(origin.permit) ? ask(request, std::move(origin))
                                       : await_admission(request, std::move(origin));
}

void Service::await_admission(Request& request, Origin&& origin) {
  const Admission::Permit permit = origin.permit;
  if (unadmitted_ >= options_.requests_max && admission_->open_requests(permit) > kFewRequests)
    return refuse(origin, overloaded());
  const Time until = admission_->last_start(request.deadline);
  const Token token = add(request, kMetaPartition, std::move(origin), Awaited::kAdmission, until);
  if (request.kind() == partition::kLock) unadmitted_locks_.emplace(operation_key(request), token);
  Pending& pending = *pending_.find(token);
  const OperationId write = pending.writes ? request.command.operation : OperationId();
  pending.unadmitted = std::make_unique<Request>(std::move(request));
  ++unadmitted_;
  admission_->enqueue(permit, [this, token] { on_admitted(token); }, write);
}

void Service::on_admitted(Token token) {
  const Pending& pending = *pending_.find(token);
  if (now() > pending.due || (pending.writes && !admission_->can_end_by(pending.deadline))) {
    admission_->count_timeout();
    return time_out(token);
  }
  if (!pending.writes && is_unwanted(*pending.unadmitted, *pending.origin.asker)) {
    SOMETIMES(abandoned_read_leaves_admission);
    return finish(token, {.error = abandoned_read()});
  }
  Pending admitted = pending_.take(token);
  Request& request = *admitted.unadmitted;
  forget_unadmitted(token, request);
  ask(request, std::move(admitted.origin));
  consider_idle();
}

// A withdrawal that overtook its waiter would leave that waiter in the lock's queue.
void Service::admit_withdrawn(const Request& withdrawal) {
  // Of several copies, the earliest is withdrawn.
  const auto [found, end] = unadmitted_locks_.equal_range(operation_key(withdrawal));
  if (found == end) return;
  const Token token = found->second;
  admission_->admit_now(pending_.find(token)->origin.permit);
  on_admitted(token);
}

void Service::forget_unadmitted(Token token, const Request& request) {
  --unadmitted_;
  if (request.kind() != partition::kLock) return;
  const auto [first, end] = unadmitted_locks_.equal_range(operation_key(request));
  unadmitted_locks_.erase(
      std::find_if(first, end, [token](const auto& each) { return each.second == token; }));
}

size_t Service::open_permits() const {
  return admission_->open_permits();
}

bool Service::is_full(const Request& request) const {
  return in_flight() - unadmitted_ >= options_.requests_max && !is_urgent(request);
}

void Service::note_wait(const Origin& origin, Wait wait) {
  if (origin.permit != 0) admission_->note_wait(origin.permit, wait);
}

void Service::answer(const Origin& origin, Response&& response) {
  if (origin.permit != 0) {
    if (response.waited) admission_->note_wait(origin.permit, Wait::kOtherClients);
    response.waited = admission_->close(origin.permit, response.ok(), memory_of(response) / 2);
  }
  origin.begun.end(ending_of(response),
                   [&origin] { return Meter::Subject{.account = origin.asker->account()}; });
  origin.asker->answer(origin.id, std::move(response));
}

}  // namespace kahuna::node
