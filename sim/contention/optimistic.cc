#include "sim/contention/optimistic.h"

#include <fmt/core.h>

#include <utility>

#include "kahuna/client/transactions.h"
#include "sim/frontends/http/operations.h"
#include "sim/records/redis_commands.h"

namespace kahuna::sim::contention {
namespace {

// Returns whether the write has taken effect.
using Attempt = Result<bool> (*)(Actor&, Request&);

Result<> repeat_until_success(Actor& actor, size_t keys, Attempt attempt) {
  const Request drawn = draw_request(actor, keys, keys);
  for (;;) {
    Request& request = actor.begin(drawn);
    const Result<bool> is_written = attempt(actor, request);
    request.has_lost = is_written && !*is_written;
    if (request.has_lost) request.adds = request.found = {};
    RETURN_IF_ERROR(actor.end(request, is_written));
    if (!request.has_lost || actor.is_over()) return {};
  }
}

std::string new_value(const Request& request, size_t account) {
  return std::to_string(request.found.at(account) + request.adds.at(account));
}

Result<bool> compare_and_swap(Actor& actor, Request& request) {
  using Got = Result<std::optional<client::Value>>;
  client::Plan plan;
  for (const size_t account : request.keys) {
    const std::string key = actor.round.key(account);
    ASSIGN_OR_RETURN(const auto got, await<Got>(actor.s, [&](auto done) {
                       actor.native.get(key, kTimeout, std::move(done));
                     }));
    request.found[account] = number_in(got);
    plan.conditions.push_back({.key = key,
                               .of = client::Condition::Of::kRevision,
                               .number = got ? got->revision.value() : -1});
    plan.then.push_back({client::Step::What::kPut, key, new_value(request, account)});
  }
  if (request.keys.size() > 1) {
    ASSIGN_OR_RETURN(const client::PlanReply reply, carry_out(actor, plan));
    return reply.held;
  }
  ASSIGN_OR_RETURN(const auto reply, await<Result<client::WriteReply>>(actor.s, [&](auto done) {
                     actor.native.set(plan.then[0].key, plan.then[0].value,
                                      {.if_revision = Revision(plan.conditions[0].number)},
                                      std::move(done));
                   }));
  return reply.done;
}

Result<bool> watch_and_exec(Actor& actor, Request& request) {
  std::vector<redis::Command> reads{{"WATCH"}}, writes{{"MULTI"}};
  for (const size_t account : request.keys) {
    reads[0].push_back(actor.round.key(account));
    reads.push_back({"GET", actor.round.key(account)});
  }
  const std::vector<redis::Value> replies = actor.redis->call(actor.s, reads);
  for (const redis::Value& reply : replies)
    if (!records::redis_outcome(reply)) return fail(ErrorCode::kUnavailable, describe(reply));
  for (size_t place = 0; const size_t account : request.keys) {
    request.found[account] = std::atoll(replies[++place].text.c_str());
    writes.push_back({"SET", actor.round.key(account), new_value(request, account)});
  }
  writes.push_back({"EXEC"});
  const redis::Value reply = actor.redis->call(actor.s, writes).back();
  RETURN_IF_ERROR(records::redis_outcome(reply));
  return reply.type != redis::Value::Type::kNil;
}

Result<> read_and_write(http::Arrival& arrival, const Round& round, const http::Fields& id,
                        Request& request) {
  int64_t operations = 0;
  const auto call = [&](const http::Method& method, http::Fields fields) {
    fields.insert(fields.end(), id.begin(), id.end());
    fields.emplace_back("OperationIdLow", ++operations);
    return arrival.call(method, fields);
  };
  for (const size_t account : request.keys) {
    ASSIGN_OR_RETURN(const auto found, call(http::kGetKey, http::read_request(round.key(account))));
    request.found[account] = std::atoll(found["Value"].text.c_str());
  }
  for (const size_t account : request.keys)
    if (request.adds.contains(account))
      RETURN_IF_ERROR(call(http::kSetKey,
                           http::write_request(round.key(account), new_value(request, account))));
  return {};
}

Result<bool> run_session(http::Arrival& arrival, const Round& round, Request& request,
                         const std::string& name) {
  http::Fields id{{"CoordinatorKey", name}};
  const auto begun =
      arrival.call(http::kBegin, {id[0], {"LockingType", 1}, {"Timeout", kTimeout.millis()}});
  if (!begun) return fail(ErrorCode::kUnavailable, begun.error().text);
  for (const char* part : {"TransactionIdNode", "TransactionIdPhysical", "TransactionIdCounter"})
    id.emplace_back(part, (*begun)[part].number);
  if (const Result<> done = read_and_write(arrival, round, id, request); !done)
    return fail(ErrorCode::kUnavailable, done.error().text);
  ASSIGN_OR_RETURN(const http::Message reply, arrival.call(http::kCommit, id));
  return reply.type() == http::kCommitted;
}

http::Arrival arrival_of(Actor& actor) {
  return {actor.s, actor.http, actor.arrival, actor.random, actor.http.draw_route(actor.random)};
}

Result<bool> write_in_session(Actor& actor, Request& request) {
  http::Arrival arrival = arrival_of(actor);
  return run_session(arrival, actor.round, request, fmt::format("contended-{}", request.operation));
}

}  // namespace

Result<> compare_and_swap_loop(Actor& actor, size_t keys) {
  return repeat_until_success(actor, keys, compare_and_swap);
}

Result<> watch_loop(Actor& actor) {
  return repeat_until_success(actor, actor.random.between(1, 2), watch_and_exec);
}

Result<> session_loop(Actor& actor) {
  return repeat_until_success(actor, actor.random.between(1, 2), write_in_session);
}

Result<> audit_in_sessions(Actor& actor) {
  constexpr size_t kSessionsMax = 24;
  Request& request = actor.begin(draw_request(actor, actor.round.accounts, 0));
  http::Arrival arrival = arrival_of(actor);
  for (;;) {
    const Result<bool> is_committed =
        run_session(arrival, actor.round, request,
                    fmt::format("contended-{}-{}", request.operation, request.attempts.size()));
    if (!is_committed || *is_committed) return actor.end(request, is_committed);
    request.attempts.push_back(std::exchange(request.found, {}));
    if (request.attempts.size() == kSessionsMax)
      return actor.end(request, Result<>(fail(ErrorCode::kUnavailable, "each session is aborted")));
  }
}

}  // namespace kahuna::sim::contention
