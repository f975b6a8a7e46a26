#include "kahuna/node/client/router.h"

#include <algorithm>

#include "kahuna/node/api/clients/client_connection.h"
#include "kahuna/node/client/unknown_outcome.h"
#include "runtime/deadline.h"
#include "runtime/probe.h"
#include "runtime/reason.h"
#include "runtime/retry_pause.h"

namespace kahuna::node {
namespace {

// The age of any other read would abort younger transactions.
bool takes_a_place(const Request& request) {
  return request.command.operation.client != 0 || request.kind() == kRedisReadRequest;
}

ClientConnection* connection_of(const std::shared_ptr<MemoryCharge>& charge) {
  return charge ? ClientConnection::of(charge->client()) : nullptr;
}

}  // namespace

bool is_queue_timeout(const Error& error) {
  return error.reason == Reason::kQueueTimeout && did_it_happen(error.code) == Happened::kNo;
}

class Router::Attempt final : public Responder {
 public:
  Attempt(Router& router, std::shared_ptr<const MemoryCharge> charge)
      : router_(router), charge_(std::move(charge)) {}

  void answer(uint64_t number, Response&& response) override {
    router_.on_response(number, std::move(response));
  }
  Result<> admit_answer(size_t bytes) const override {
    // A small request that runs may double its charge. Otherwise such requests block each other.
    const bool is_small = charge_ && bytes <= charge_->bytes() &&
                          charge_->bytes() + bytes <= MemoryBudget::kGuaranteedBytes;
    return charge_ && !is_small ? charge_->admit(bytes) : Result<>();
  }
  bool is_abandoned() const override { return charge_ && charge_->is_abandoned(); }
  const MemoryAccount* account() const override { return charge_ ? charge_->client() : nullptr; }

 private:
  Router& router_;
  const std::shared_ptr<const MemoryCharge> charge_;
};

void Router::send(Request request, Time deadline, Callback<void(Response&&)> done,
                  std::shared_ptr<MemoryCharge> charge, RetryLimits limits) {
  const Time now = host_.clock->now();
  request.timeout = {};
  request.deadline = {now, std::max(deadline - now, Duration::millis(1))};
  if (charge && charge->deadline() < request.deadline.end_of_wait() &&
      request.command.operation.client != 0) {
    SOMETIMES(deadline_of_a_call_shortens_its_write);
    limits.outcome_until = std::max(limits.outcome_until, deadline);
    // The waits end just after the call's deadline, so the client gets its own timeout and no other error.
    const Duration wait = std::max(charge->deadline() - now, Duration()) + Duration::millis(1);
    request.deadline = {now, wait + request.deadline.margin(), request.deadline.margin()};
  }
  const uint64_t number = next_++;
  const bool has_queued = request.age > kNoWait && request.command.operation.client != 0;
  pending_.emplace(
      number, Pending{.request = std::move(request),
                      .last_response = now,
                      .done = std::move(done),
                      .charge = std::move(charge),
                      .refusals_until = limits.refusals_for > Duration() ? now + limits.refusals_for
                                                                         : Time::max(),
                      .outcome_until = limits.outcome_until,
                      .has_queued = has_queued});
  attempt(number);
}

Response Router::call(Suspend s, Request request, Time deadline,
                      std::shared_ptr<MemoryCharge> charge) {
  // It outlives a fiber that is cancelled.
  struct Slot {
    std::optional<Response> response;
    Callback<void()> wake;
  };
  const auto slot = std::make_shared<Slot>(Slot{.wake = s.waker()});
  auto done = [slot](Response&& response) {
    slot->response.emplace(std::move(response));
    slot->wake();
  };
  send(std::move(request), deadline, std::move(done), std::move(charge));
  while (!slot->response) s.park();
  return std::move(*slot->response);
}

std::vector<Response> Router::call_all(Suspend s, std::vector<Request> requests, Time deadline,
                                       const std::shared_ptr<MemoryCharge>& charge,
                                       bool drops_values) {
  struct All {
    std::vector<Response> responses;
    size_t left = 0;
    Callback<void()> wake;
  };
  const auto all = std::make_shared<All>(
      All{std::vector<Response>(requests.size()), requests.size(), s.waker()});
  for (size_t i = 0; i < requests.size(); ++i) {
    auto done = [all, i, drops_values](Response&& response) {
      if (drops_values) std::string().swap(response.value);
      all->responses[i] = std::move(response);
      if (--all->left == 0) all->wake();
    };
    send(std::move(requests[i]), deadline, std::move(done), charge);
  }
  while (all->left > 0) s.park();
  return std::move(all->responses);
}

void Router::attempt(uint64_t number) {
  Pending& pending = pending_.at(number);
  if (reads_a_page(pending.request.kind()) && pending.charge && pending.charge->is_abandoned())
    return pending_.extract(number).mapped().done({.error = abandoned_read()});
  Request request = pending.request;
  request.again |= pending.in_doubt;
  // A late attempt, such as one that asks for an outcome, needs some time for waits too.
  if (const Time now = host_.clock->now(); now >= request.deadline.end_of_wait())
    request.deadline = {now, request.deadline.left(now)};
  CountedPtr<Responder> responder = make_counted<Attempt>(*this, pending.charge);
  if (submit_) return submit_(std::move(request), std::move(responder), number);
  service_.ask(std::move(request), std::move(responder), number);
}

void Router::credit_waits(Pending& pending, const Response& response) const {
  const Time now = host_.clock->now();
  const Duration took = now - std::exchange(pending.last_response, now);
  Deadline& deadline = pending.request.deadline;
  const bool has_queued = is_queue_timeout(response.error);
  if (has_queued && takes_a_place(pending.request) && !pending.request.age)
    pending.request.age = response.age;
  // The request may have left a long queue just before the attempt ended.
  const bool is_cut_short = std::exchange(pending.has_queued, has_queued) &&
                            response.error.code == ErrorCode::kUnknown && now >= deadline.end();
  if (pending.charge && pending.charge->is_abandoned()) return;
  if (waits_in_queues_ && (has_queued || is_cut_short)) {
    deadline.extend(took);
    pending.pauses = 0;
  }
  if (const ClientConnection* connection = connection_of(pending.charge);
      connection && read_renewal_ > Duration() && response.error.code == ErrorCode::kOverloaded &&
      !service_.handlers().writes(pending.request.kind()) &&
      connection->last_large_response != Time())
    deadline.extend_to(connection->last_large_response + read_renewal_);
}

bool Router::is_final(const Pending& pending, const Error& error, Time again) const {
  if (again >= pending.request.deadline.end()) return true;
  if (pending.in_doubt || pending.request.ephemeral) return false;
  const Time now = host_.clock->now();
  if (pending.refusals_until != Time::max() &&
      (now >= pending.refusals_until || error.reason == Reason::kNoMemory))
    return true;
  // A leader with room takes over within these pauses. Afterwards only an operator can help.
  constexpr uint32_t kFullDiskPausesMax = 14;
  if (error.code == ErrorCode::kNoSpace) return pending.pauses > kFullDiskPausesMax;
  // RTR7. The steps of a commit keep a margin of their own, so their waits end up to two earlier.
  const Deadline& deadline = pending.request.deadline;
  const Duration of_steps = is_queue_timeout(error) ? deadline.margin() * 2 : Duration();
  return (takes_a_place(pending.request) || error.code == ErrorCode::kOverloaded) &&
         again + of_steps >= deadline.end_of_wait();
}

void Router::on_response(uint64_t number, Response&& response) {
  Pending& pending = pending_.at(number);
  if (pending.request.command.operation.client != 0 && FAULT_POINT(routed_reply_is_lost)) {
    // The second loss stands for a last attempt that no leader takes. An ephemeral write behind a
    // commit may fail only at its real deadline.
    if (pending.in_doubt && !pending.request.ephemeral) {
      pending.outcome_until = host_.clock->now();
      pending.request.deadline = {pending.outcome_until, Duration()};
    }
    response = {.error = {pending.in_doubt ? ErrorCode::kUnavailable : ErrorCode::kUnknown,
                          "a fault point"}};
  }
  // A leader checks locks before it looks for an earlier attempt, which may have been applied.
  if (pending.in_doubt && !pending.request.regroups && ending_of(response) == Ending::kConflict &&
      response.ok())
    response = {.error = {ErrorCode::kUnavailable, "a transaction has locked the key"}};
  const ErrorCode code = response.error.code;
  const bool is_misplaced = code == ErrorCode::kWrongPartition;
  if (!response.ok() && !(is_misplaced && pending.request.regroups)) {
    const bool is_gone = is_misplaced && !service_.view().map()->find(pending.request.partition);
    pending.in_doubt |= may_have_run(code);
    if (response.replayed || response.error.reason == Reason::kStoreLost) pending.in_doubt = false;
    credit_waits(pending, response);
    if (pending.in_doubt) pending.request.deadline.extend_to(pending.outcome_until);
    const Time again = host_.clock->now() + retry_pause(pending.pauses++, code, random_);
    // An operation that is too old and has never run may take a new start watermark.
    // The id of an `own` request belongs to a client or a transaction, and others may have sent it.
    const bool is_reborn = code == ErrorCode::kTooOld && !pending.in_doubt &&
                           !pending.request.again && !pending.request.own;
    if (is_reborn) pending.request.command.operation.birth = service_.view().watermark();
    if ((is_reborn || may_retry(code) != Retry::kNever) && !is_gone &&
        !is_final(pending, response.error, again)) {
      SOMETIMES(router_retries);
      host_.clock->call_at(again, lifetime_.guard([this, number] { attempt(number); }));
      return;
    }
    // The caller did not choose this id, so its age is no error of the request.
    if (is_reborn && pending.request.command.operation.client != 0)
      response.error = {ErrorCode::kUnavailable,
                        "the request timed out before it was executed; send it again"};
    if (pending.in_doubt) response.error = as_unknown_outcome(std::move(response.error));
  }
  if (pending.charge) {
    const size_t bytes = memory_of(response);
    pending.charge->add(bytes);
    if (pending.request.command.operation.client != 0) pending.charge->set_deadline(Time::max());
    if (bytes > MemoryBudget::kGuaranteedBytes)
      if (ClientConnection* connection = connection_of(pending.charge))
        connection->last_large_response = host_.clock->now();
  }
  auto ended = pending_.extract(number);
  ended.mapped().done(std::move(response));
}

}  // namespace kahuna::node
