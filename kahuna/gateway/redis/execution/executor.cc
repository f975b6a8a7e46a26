#include "kahuna/gateway/redis/execution/executor.h"

#include <algorithm>
#include <utility>

#include "kahuna/gateway/redis/execution/context.h"
#include "kahuna/gateway/redis/execution/receipt_notes.h"
#include "kahuna/gateway/redis/protocol/packing.h"
#include "kahuna/node/api/meta.h"
#include "kahuna/node/client/unknown_outcome.h"
#include "runtime/deadline.h"
#include "runtime/probe.h"

namespace kahuna::gateway::redis {
namespace {

// A larger unit runs on the client's node, and a larger outcome travels in parts.
constexpr size_t kSentBytesMax = size_t{2} << 20;
constexpr Duration kPartsKept = Duration::seconds(5);
constexpr size_t kUnitCopies = 3, kUnitBytes = 512;

// The size of the next part of an outcome.
size_t part_bytes(size_t whole) {
  return std::min(kSentBytesMax,
                  FAULT_POINT(redis_reply_parts_are_short) ? (whole / 3) + 1 : whole);
}

// The charge belongs to this loop, and any loop may serve the last part.
void hold_parts(Clock& clock, std::shared_ptr<PortState> port, uint64_t id, MemoryCharge charge,
                Time until) {
  constexpr Duration kPause = Duration::millis(50);
  if (clock.now() >= until) port->parts.remove(id);
  if (!port->parts.find(id)) return;
  clock.call_at(clock.now() + kPause,
                [&clock, port = std::move(port), id, charge = std::move(charge), until]() mutable {
                  hold_parts(clock, std::move(port), id, std::move(charge), until);
                });
}

// The response has the first part. Its body names the node that has the whole, the key there, and its size,
// which is 0 without parts. The contended key may follow.
Result<> fetch_parts(Suspend s, ServerContext& context, node::Response& response) {
  Unpacker in(response.body);
  const NodeId node(in.number());
  const uint64_t id = in.number();
  const uint64_t size = in.number();
  if (!in.is_at_end()) context.cluster.service.runner().note_contended(in.text());
  if (size == 0) return {};
  MemoryCharge charge(make_counted<MemoryAccount>(context.cluster.service.budget(),
                                                  MemoryAccount::Kind::kSignedIn));
  // A refusal would lose the result of a write, such as a popped element.
  RETURN_IF_ERROR(charge.hold(size));
  response.value.reserve(size);
  while (response.value.size() < size) {
    const std::string notice =
        make_notice(Notice::kPart).number(id).number(response.value.size()).bytes;
    const auto part = await<node::Response>(s, [&](auto done) {
      context.notices.send(node, notice, context.cluster.timeout(), std::move(done));
    });
    if (part.value.empty()) return fail(ErrorCode::kUnavailable, "a part of the reply was lost");
    response.value += part.value;
  }
  return {};
}

// EXE2, for a unit that one leader may have run and the next one has returned.
Result<Outcome> execute_with_receipt(Suspend s, ServerContext& context, const Unit& unit,
                                     const std::string& anchor, const OperationId& receipt,
                                     NodeId origin) {
  SOMETIMES(redis_unit_returns_with_its_receipt);
  auto outcome = await<Result<Outcome>>(s, [&](auto done) {
    auto execution =
        std::make_shared<Execution>(context, unit, context.cluster.deadline(), std::move(done));
    execution->client = s.charge();
    execution->origin = origin;
    execution->receipt = receipt;
    execution->again = execution->may_have_run = true;
    context.cluster.service.runner().run_alone(anchor, std::move(execution));
  });
  if (!outcome) return fail(node::as_unknown_outcome(std::move(outcome.error())));
  return outcome;
}

// The request's body has the node of a pipeline, whether the unit may move, whether it is
// divisible, and Job::continues of each job. The response for a unit that must move has no value.
Result<Outcome> forward(Suspend s, ServerContext& context, const Unit& unit, const std::string& key,
                        bool may_move) {
  Cluster& cluster = context.cluster;
  const bool writes = redis::writes(unit);
  node::Request request{
      .command = {.kind = writes ? node::kRedisRunRequest : node::kRedisReadRequest,
                  .key = key,
                  .value = pack(unit)},
      .limit = static_cast<uint32_t>(unit.jobs.size())};  // for admission
  if (request.command.key.empty() || request.command.value.size() > kSentBytesMax)
    return execute(s, context, unit);
  const NodeId origin = unit.is_pipeline ? cluster.service.view().self() : NodeId();
  Packer body;
  body.number(origin.value()).number(may_move ? 1 : 0).number(unit.is_divisible ? 1 : 0);
  if (std::ranges::any_of(unit.jobs, &Job::continues))
    for (const Job& job : unit.jobs) body.number(job.continues ? 1 : 0);
  request.command.body = std::move(body.bytes);
  const OperationId id = writes ? cluster.next_operation() : OperationId();
  request.command.operation = id;
  node::Response response = cluster.call(s, std::move(request));
  // The leader has no Redis port, or the unit is large.
  if (response.error.code == ErrorCode::kVersion) return execute(s, context, unit);
  if (node::was_last_attempt_unsupported(response.error))
    return writes ? execute_with_receipt(s, context, unit, key, id, origin)
                  : execute(s, context, unit);
  if (!response.ok()) return fail(std::move(response.error));
  if (may_move && response.value.empty())
    return Outcome{.contended = std::move(response.body), .must_move = true};
  if (!response.body.empty())
    if (Result<> fetched = fetch_parts(s, context, response); !fetched)
      return fail(writes ? ErrorCode::kUnknown : fetched.error().code, fetched.error().text);
  std::optional<Outcome> outcome = unpack_outcome(response.value);
  const size_t replies = outcome && outcome->replies ? outcome->replies->size() : unit.jobs.size();
  if (!outcome || replies > unit.jobs.size() ||
      replies < (unit.is_divisible ? 1 : unit.jobs.size()))
    return fail(ErrorCode::kUnknown, "the leader's answer is malformed");
  return *std::move(outcome);
}

Result<Outcome> run_unit_at_leader(Suspend s, ServerContext& context, const Unit& unit,
                                   std::string_view key) {
  if (unit.has_turn) return execute(s, context, unit);
  const UnitSize size = unit_size(unit);
  if ((unit.is_pipeline && key.empty()) || size.args > kForwardedArgsMax ||
      size.bytes > kSentBytesMax)
    return execute(s, context, unit);
  node::Runner& runner = context.cluster.service.runner();
  const std::vector<std::string> written = written_keys(unit);
  // A blocked client has its place among the waiters of the key that it names.
  const bool may_move = unit.ticket.since_ns == 0;
  if (key.empty() && may_move) key = runner.most_contended(written);
  if (!key.empty()) return forward(s, context, unit, std::string(key), /*may_move=*/false);

  Result<Outcome> outcome =
      std::ranges::any_of(unit.jobs, [](const Job& job) { return job.command->runs_at_leader; })
          ? forward(s, context, unit, first_key(unit),
                    may_move && (written.size() > 1 || unit.jobs.size() > 1))
          : execute(s, context, unit, may_move);
  if (!outcome || !outcome->must_move) return outcome;
  runner.note_contended(outcome->contended);
  return forward(s, context, unit, outcome->contended, /*may_move=*/false);
}

// Each PUBLISH has replied with the place of its message, and gets the number of receivers.
Result<> send_messages(Suspend s, ServerContext& context, const Unit& unit, Outcome& outcome) {
  std::vector<Reply*> places;
  size_t alone = 0;  // outside of scripts and EXEC
  for (size_t i = 0; outcome.replies && i < outcome.replies->size(); ++i) {
    Reply& reply = (*outcome.replies)[i];
    const Job& job = unit.jobs[i];
    if (job.command->run_in_scope != publish || reply.kind != Reply::Kind::kInteger) continue;
    places.push_back(&reply);
    if (unit.is_divisible && !job.continues && (i == 0 || !unit.jobs[i - 1].continues)) ++alone;
  }
  const bool fail_alone = alone == outcome.messages.size();
  const auto receivers = context.publisher.publish(s, std::move(outcome.messages));
  if (!receivers && !fail_alone) return fail(node::as_unknown_outcome(receivers.error()));
  for (Reply* reply : places)
    *reply = receivers ? Reply::integer(receivers->at(reply->number)) : reply_of(receivers.error());
  return {};
}

}  // namespace

Result<> await_time_of_day(Suspend s, ServerContext& context) {
  node::FrontendApi& service = context.cluster.service;
  if (!service.view().agreed_clock().is_set() &&
      service.leader_of(node::kMetaPartition) != service.view().self()) {
    node::Response now = context.cluster.call(s, {.command = {.kind = node::kTimestampRequest}});
    if (!now.ok()) return fail(std::move(now.error));
  }
  return {};
}

Result<Replies> submit(Suspend s, ServerContext& context, const Unit& unit, std::string_view key) {
  RETURN_IF_ERROR(await_time_of_day(s, context));
  ASSIGN_OR_RETURN(Outcome outcome, run_unit_at_leader(s, context, unit, key));
  if (outcome.messages.empty()) return std::move(outcome.replies);
  RETURN_IF_ERROR(send_messages(s, context, unit, outcome));
  return std::move(outcome.replies);
}

struct Executor::Pending {
  node::Call call;
  MemoryCharge charge;
  Time deadline;
  Timestamp age;  // of its unit in the runner
  std::vector<std::string_view> args;
  Unit unit;

  const std::string& key() const { return call.request.command.key; }
};

Executor::Executor(ServerContext& context) : context_(context) {
  serve_kept_outcomes(context);
  context.notices.on(Notice::kPart, [&context](Unpacker& in, Packer& out) {
    const uint64_t id = in.number(), from = in.number();
    const auto whole = context.port->parts.find(id);
    if (!whole || from >= whole->size()) return;
    out.bytes = whole->substr(from, part_bytes(whole->size()));
    if (from + out.bytes.size() == whole->size()) context.port->parts.remove(id);
  });
}

void Executor::serve(node::Call&& call) {
  Cluster& cluster = context_.cluster;
  // The unit ends early enough for a response that says that it had no effect.
  const Time deadline = call.request.deadline.end_of_wait();
  const auto pending =
      std::make_shared<Pending>(std::move(call),
                                MemoryCharge(make_counted<MemoryAccount>(
                                    cluster.service.budget(), MemoryAccount::Kind::kSignedIn)),
                                deadline);
  const node::Request& request = pending->call.request;
  if (Result<> taken =
          pending->charge.take(kUnitBytes + (kUnitCopies * request.command.value.size()));
      !taken)
    return pending->call.done({.error = std::move(taken.error())});
  if (!unpack(request.command.value, context_.commands, pending->unit, pending->args))
    return pending->call.done({.error = {ErrorCode::kVersion, "the commands are malformed"}});
  // A pop with an age was admitted in an earlier round.
  if (pending->unit.ticket.since_ns == 0 || request.again || request.age) return enqueue(pending);
  context_.waiters.admit(pending->key(), pending->unit.ticket, [this, pending](bool may_pop) {
    if (may_pop) return enqueue(pending);
    pending->call.done({.answer = node::Answer::kDone, .value = pack(Outcome())});
  });
}

void Executor::enqueue(const Shared& pending) {
  auto execution = std::make_shared<Execution>(
      context_, pending->unit, pending->deadline,
      [this, pending](Result<Outcome> result) { finish(*pending, std::move(result)); });
  execution->is_forwarded = true;
  const node::Request& request = pending->call.request;
  Unpacker body(request.command.body);
  execution->origin = NodeId(body.number());
  const bool may_move = body.number() != 0;
  pending->unit.is_divisible = body.number() != 0;
  for (Job& job : pending->unit.jobs) job.continues = !body.is_at_end() && body.number() != 0;
  execution->age = request.age;
  if (request.kind() == node::kRedisRunRequest) {
    execution->may_move = may_move;
    execution->receipt = request.command.operation;
    execution->again = execution->may_have_run = request.again;
  }
  context_.cluster.service.runner().enqueue(node::Runner::Type::kRedis, pending->key(), execution);
  pending->age = execution->age;
}

void Executor::finish(Pending& pending, Result<Outcome> result) {
  if (pending.unit.ticket.since_ns != 0)
    context_.waiters.on_popped(pending.key(), pending.unit.ticket,
                               result && result->replies && !is_nil(result->replies->front()));
  if (!result) {
    // These concern another partition of the unit, for which it has waited until its deadline.
    if (ErrorCode& code = result.error().code;
        code == ErrorCode::kNotLeader || code == ErrorCode::kWrongPartition)
      code = ErrorCode::kUnavailable;
    const Timestamp age = node::is_queue_timeout(result.error()) ? pending.age : Timestamp();
    return pending.call.done({.error = std::move(result.error()), .age = age});
  }
  if (result->must_move)
    return pending.call.done({.answer = node::Answer::kDone, .body = std::move(result->contended)});
  node::Response response{.answer = node::Answer::kDone, .value = pack(*result)};
  if (const size_t sent = part_bytes(response.value.size()); sent < response.value.size()) {
    SOMETIMES(redis_reply_goes_in_parts);
    const OperationId operation = context_.cluster.next_operation();
    const uint64_t id = operation.client ^ operation.sequence;
    const size_t size = response.value.size();
    response.body = Packer()
                        .number(context_.cluster.service.view().self().value())
                        .number(id)
                        .number(size)
                        .bytes;
    std::string first = response.value.substr(0, sent);
    context_.port->parts.add(id, std::exchange(response.value, std::move(first)));
    pending.charge.set(size);
    Clock& clock = *context_.cluster.host.clock;
    hold_parts(clock, context_.port, id, std::move(pending.charge),
               clock.now() + kPartsKept + txn::time_for(0, size));
  }
  if (const std::string& key = result->contended; !key.empty()) {
    if (response.body.empty()) response.body = Packer().number(0).number(0).number(0).bytes;
    response.body += Packer().text(key).bytes;
  }
  pending.call.done(std::move(response));
}

}  // namespace kahuna::gateway::redis
