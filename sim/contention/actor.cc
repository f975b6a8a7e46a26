#include "sim/contention/actor.h"

#include <fmt/core.h>

#include <numeric>
#include <ranges>

#include "kahuna/client/counters.h"
#include "kahuna/client/scripts.h"
#include "kahuna/client/transactions.h"
#include "runtime/sync.h"
#include "sim/contention/checker.h"
#include "sim/contention/optimistic.h"
#include "sim/contention/workload.h"
#include "sim/records/redis_commands.h"

namespace kahuna::sim::contention {
namespace {

using records::redis_outcome;
using Got = Result<std::optional<client::Value>>;

Request& begin(Actor& actor, size_t keys, size_t written) {
  return actor.begin(draw_request(actor, keys, written));
}

void note_new_value(Request& request, size_t place, int64_t value) {
  const size_t account = request.keys.at(place);
  request.found[account] = value - request.adds.at(account);
}

// Sends the reads together, and waits for all of them.
Result<> read_together(Actor& actor, client::Transaction& txn, std::span<const size_t> accounts,
                       Values& values) {
  struct Reads {
    std::map<size_t, Got> replies;
    WaitGroup open;
  };
  const auto reads = std::make_shared<Reads>();
  reads->open.add(accounts.size());
  for (const size_t account : accounts)
    txn.get(actor.round.key(account), [reads, account](Got got) {
      reads->replies.emplace(account, std::move(got));
      reads->open.done();
    });
  reads->open.wait(actor.s);
  for (const auto& [account, got] : reads->replies) {
    if (!got) return fail(got.error());
    values[account] = number_in(*got);
  }
  return {};
}

Result<> transact(Actor& actor, Request& request, client::TransactionOptions options = {},
                  size_t reads_at_once = 1) {
  const bool is_slow = request.body > Duration();
  const bool may_name_bucket = actor.round.is_one_bucket && !options.locks;
  // A slow writer reads all its keys first. A slow reader pauses behind any of them.
  const size_t reads_before_pause = is_slow && request.adds.empty()
                                        ? actor.random.between(1, request.keys.size())
                                        : request.keys.size();
  if (may_name_bucket && (actor.round.is_ephemeral || actor.random.chance(1, 2)))
    options.bucket = actor.round.name;
  options.timeout = kTimeout;
  // Explicit locks of a vanished client outlast the timeouts of the others.
  request.stalls = !options.locks && actor.stalls;
  const uint64_t stalled_attempt = request.stalls ? actor.random.between(1, 2) : 0;
  const auto body = [&](Suspend s, client::Transaction& txn) -> Result<> {
    // Each explicit lock moves the time of the later reads, and an older transaction may take it.
    Values unchecked;
    Values& values = options.locks ? unchecked : request.attempts.emplace_back();
    for (std::span<const size_t> left = request.keys; !left.empty();) {
      const size_t count = std::min(reads_at_once, left.size());
      RETURN_IF_ERROR(read_together(actor, txn, left.first(count), values));
      left = left.subspan(count);
      if (is_slow && values.size() == reads_before_pause)
        s.sleep_until(s.fibers().clock().now() + request.body);
      if (!request.stalls || request.attempts.size() != stalled_attempt || values.size() > count)
        continue;
      if (actor.random.chance(1, 2)) actor.native.close();
      s.sleep_until(s.fibers().clock().now() + Duration::millis(actor.random.between(1, 1'500)));
    }
    for (const size_t account : request.keys)
      if (request.adds.contains(account))
        txn.put(actor.round.key(account), std::to_string(values[account] + request.adds[account]));
    request.found = values;
    return {};
  };
  return actor.end(request, client::run(actor.s, actor.issuer.host(), actor.native, options, body));
}

// Its body always returns an error. The first attempt reads one account before any lock, so a
// transfer may pass between the two reads.
Result<> refuse(Actor& actor) {
  constexpr const char* kRefusal = "the audit refuses";
  Request& request = begin(actor, 2, 0);
  bool locks = actor.random.chance(1, 4);
  const auto body = [&](Suspend s, client::Transaction& txn) -> Result<> {
    request.found.clear();
    for (const size_t account : request.keys) {
      if (std::exchange(locks, true))
        RETURN_IF_ERROR(txn.lock(s, actor.round.key(account), client::LockMode::kShared));
      RETURN_IF_ERROR(read_together(actor, txn, std::span(&account, 1), request.found));
    }
    txn.put(actor.round.key(request.keys[0]), "0");
    return fail(ErrorCode::kInvalid, kRefusal);
  };
  const auto ended =
      client::run(actor.s, actor.issuer.host(), actor.native, {.timeout = kTimeout}, body);
  CHECK(!ended.has_value());
  return actor.end(request, ended.error().text == kRefusal ? Result<>() : fail(ended.error()));
}

Result<> read_slowly(Actor& actor, bool is_read_only) {
  Request& request = begin(actor, actor.random.between(1, actor.round.accounts), 0);
  request.body = Duration::millis(static_cast<int64_t>(actor.random.between(200, 600)));
  return transact(actor, request, {.read_only = is_read_only});
}

Result<> write_slowly(Actor& actor) {
  const size_t keys = actor.random.between(1, 2);
  Request& request = begin(actor, keys, keys);
  request.body = Duration::millis(1'500);
  return transact(actor, request);
}

Result<> script(Actor& actor, size_t keys) {
  Request& request = begin(actor, keys, keys);
  std::string text;
  for (size_t i = 0; i < keys; ++i)
    text += fmt::format("let r{} = {} '{}' {}\n", i, actor.round.is_ephemeral ? "eadd" : "add",
                        actor.round.key(request.keys[i]), request.adds[request.keys[i]]);
  text += keys == 1 ? "return r0" : "return [r0, r1]";
  client::Client& its = actor.round.is_ephemeral ? actor.issuer.client() : actor.native;
  auto reply = await<Result<client::ScriptOutcome>>(actor.s, [&](auto done) {
    client::run_script(actor.issuer.host(), its, {.text = text}, std::move(done));
  });
  if (reply && !reply->ok()) reply = fail(ErrorCode::kUnavailable, reply->reason);
  // A retry gets the first result too, so a missing item counts as a wrong one.
  if (reply) reply->items.resize(keys);
  for (size_t i = 0; reply && i < keys; ++i)
    note_new_value(request, i, std::atoll(reply->items[i].value.value_or("").c_str()));
  return actor.end(request, reply);
}

Result<> add(Actor& actor) {
  Request& request = begin(actor, 1, 1);
  const auto reply = await<Result<client::AddReply>>(actor.s, [&](auto done) {
    client::add(actor.native, actor.round.key(request.keys[0]), kOneWrite, kTimeout,
                std::move(done));
  });
  if (reply) note_new_value(request, 0, reply->value);
  return actor.end(request, reply);
}

// Its write has no condition, so it must commit however often the accounts change.
Result<> reading_plan(Actor& actor) {
  Request& request = begin(actor, 2, 0);
  client::Plan plan;
  for (const size_t account : request.keys) plan.then.push_back({.key = actor.round.key(account)});
  request.keys.push_back(actor.round.accounts + 2);
  plan.then.push_back({client::Step::What::kPut, actor.round.key(request.keys[2]), "read"});
  const auto reply = carry_out(actor, plan);
  for (size_t i = 0; reply && i + 1 < reply->results.size(); ++i)
    request.found[request.keys[i]] = number_in(reply->results[i].value);
  return actor.end(request, reply);
}

redis::Value exec(Actor& actor, std::vector<redis::Command> commands) {
  commands.insert(commands.begin(), redis::Command{"MULTI"});
  commands.push_back({"EXEC"});
  return actor.redis->call(actor.s, commands).back();
}

Result<> end_redis(Actor& actor, Request& request, const redis::Value& reply) {
  if (redis_outcome(reply))
    for (size_t i = 0; i < request.keys.size(); ++i)
      note_new_value(request, i, i < reply.items.size() ? reply.items[i].number : 0);
  return actor.end(request, redis_outcome(reply));
}

Result<> multi(Actor& actor) {
  Request& request = begin(actor, 2, 2);
  std::vector<redis::Command> commands;
  for (const size_t account : request.keys)
    commands.push_back({"INCRBY", actor.round.key(account), std::to_string(request.adds[account])});
  return end_redis(actor, request, exec(actor, commands));
}

// A pipeline of `count` scripts on the same accounts.
Result<> eval(Actor& actor, size_t count) {
  constexpr const char* kScript =
      "local new = {} "
      "for i, key in ipairs(KEYS) do new[i] = redis.call('INCRBY', key, ARGV[i]) end "
      "return new";
  const size_t keys = actor.random.between(1, 2);
  Request& first = begin(actor, keys, keys);
  redis::Command arguments{"EVAL", kScript, std::to_string(keys)};
  for (const size_t account : first.keys) arguments.push_back(actor.round.key(account));
  for (const size_t account : first.keys) arguments.push_back(std::to_string(first.adds[account]));
  std::vector requests{&first};
  while (requests.size() < count) requests.emplace_back(&actor.begin(first))->is_pipelined = true;
  const auto replies = actor.redis->call(actor.s, std::vector(count, arguments));
  Result<> last;
  for (size_t i = 0; i < count; ++i) last = end_redis(actor, *requests[i], replies[i]);
  return last;
}

// Each pop follows a push, so the queues have a job for it.
Result<> push_and_pop(Actor& actor) {
  Round& round = actor.round;
  const size_t first = round.accounts, queue = first + actor.random.below(2);
  const std::string job = fmt::format("job{}", round.requests.size());
  Request& push = actor.begin({.kind = "push", .keys = {queue}, .pushed = job});
  std::vector<redis::Command> commands{{"HSET", round.prefix() + job, "state", "new"},
                                       {"LPUSH", round.key(queue), job}};
  if (actor.random.chance(1, 2)) std::swap(commands[0], commands[1]);
  RETURN_IF_ERROR(actor.end(push, redis_outcome(exec(actor, commands))));
  Request& pop = actor.begin({.kind = "BRPOP", .keys = {first, first + 1}});
  const redis::Command arguments{"BRPOP", round.key(first), round.key(first + 1), "10"};
  const redis::Value reply = actor.redis->call(actor.s, std::array{arguments})[0];
  Result<> outcome = redis_outcome(reply);
  if (outcome && reply.items.size() != 2) outcome = fail(ErrorCode::kTimeout, "it finds no job");
  if (outcome) pop.popped = reply.items[1].text;
  return actor.end(pop, outcome);
}

// Reads all accounts in a transaction, and then their histories.
Result<> audit_round(Actor& actor) {
  Round& round = actor.round;
  RETURN_IF_ERROR(transact(actor, begin(actor, round.accounts, 0)));
  const auto kept = static_cast<uint32_t>(actor.issuer.state().workload.limits.revisions);
  for (size_t account = 0; account < round.accounts && !round.is_ephemeral; ++account) {
    const auto rows = await<Result<std::vector<client::Version>>>(actor.s, [&](auto done) {
      client::history(actor.native, round.key(account), {}, kept, kTimeout, std::move(done));
    });
    if (!rows) return fail(rows.error());
    Revisions& revisions = round.revisions.emplace_back("the history", account);
    for (const client::Version& row : std::views::reverse(*rows))
      revisions.rows.emplace_back(row.value.revision.value(), number_in(row.value));
  }
  return {};
}

}  // namespace

const RequestKind kSlowReader{"slow reader", [](Actor& a) { return read_slowly(a, false); }};
const RequestKind kSlowReadOnlyReader{"slow read-only reader",
                                      [](Actor& a) { return read_slowly(a, true); }};
const RequestKind kSlowWriter{"slow writer", write_slowly};
const RequestKind kLastAudit{"last audit", audit_round};

std::span<const RequestKind> request_kinds() {
  using enum client::Isolation;
  static const std::vector<RequestKind> all{
      {"transfer", [](Actor& a) { return transact(a, begin(a, 2, 2)); }, true},
      {"increment", [](Actor& a) { return transact(a, begin(a, 1, 1)); }, true},
      {"audit", [](Actor& a) { return transact(a, begin(a, a.round.accounts, 0)); }, true},
      {"transfer with a third read",
       [](Actor& a) { return transact(a, begin(a, a.round.accounts > 2 ? 3 : 2, 2)); }, true},
      {"transfer with concurrent reads",
       [](Actor& a) { return transact(a, begin(a, a.round.accounts > 3 ? 4 : 2, 2), {}, 2); },
       true},
      {"locked transfer", [](Actor& a) { return transact(a, begin(a, 2, 2), {.locks = true}); }},
      {"refusing audit", refuse},
      {"snapshot transfer", [](Actor& a) { return transact(a, begin(a, 2, 2), {kSnapshot}); }},
      {"script", [](Actor& a) { return script(a, 2); }, true},
      {"one-key script", [](Actor& a) { return script(a, 1); }, true},
      {"plan", [](Actor& a) { return compare_and_swap_loop(a, 2); }, true},
      {"reading plan", reading_plan, true},
      {"put", [](Actor& a) { return compare_and_swap_loop(a, 1); }, true},
      {"add", add, true},
      {"MULTI", multi, false, Api::kRedis},
      {"EVAL", [](Actor& a) { return eval(a, 1); }, false, Api::kRedis},
      {"pipelined EVAL", [](Actor& a) { return eval(a, 3); }, false, Api::kRedis},
      {"job", push_and_pop, false, Api::kRedis},
      {"WATCH", watch_loop, false, Api::kRedis},
      {"optimistic session", session_loop, false, Api::kHttp},
      {"auditing session", audit_in_sessions, false, Api::kHttp}};
  return all;
}

Request draw_request(Actor& actor, size_t keys, size_t written) {
  Request request{.kind = actor.kind.name, .keys = std::vector<size_t>(actor.round.accounts)};
  std::iota(request.keys.begin(), request.keys.end(), 0);
  for (size_t i = request.keys.size(); i > 1; --i)
    std::swap(request.keys[i - 1], request.keys[actor.random.below(i)]);
  request.keys.resize(keys);
  const auto amount = static_cast<int64_t>(written == 2 ? actor.random.between(1, 9) : 0);
  for (size_t i = 0; i < written; ++i)
    request.adds[request.keys[i]] = kOneWrite + (i == 0 ? -amount : amount);
  return request;
}

Result<client::PlanReply> carry_out(Actor& actor, const client::Plan& plan) {
  return await<Result<client::PlanReply>>(actor.s, [&](auto done) {
    client::carry_out(actor.issuer.host(), actor.native, plan, kTimeout, std::move(done));
  });
}

Request& Actor::begin(Request request) const {
  request.client = number;
  request.is_of_redis = kind.api == Api::kRedis;
  request.uses_frontend = kind.api != Api::kNative;
  return begin_request(issuer, round, arrival, std::move(request));
}

Request& begin_request(Issuer& issuer, Round& round, uint64_t arrival, Request request) {
  History& history = issuer.state().history;
  request.operation =
      issuer.begin({.family = family(),
                    .writes = !request.adds.empty() || request.keys[0] >= round.accounts,
                    .function = Function::kWrite,
                    .arrival = arrival,
                    .key = history.name(round.key(request.keys[0]))});
  request.began = history.events();
  request.began_at = issuer.state().now();
  return round.requests.emplace_back(std::move(request));
}

void end_request(Issuer& issuer, Request& request, const Result<>& outcome, Issuer::Done done) {
  History& history = issuer.state().history;
  if (!outcome)
    request.error = fmt::format("{}: {}", name_of(outcome.error().code), outcome.error().text);
  history.set_note(request.operation, describe(request));
  if (outcome)
    issuer.end(request.operation, Reply{.done = true}, done);
  else if (request.stalls || request.uses_frontend)
    issuer.give_up(request.operation, outcome.error(), done);
  else
    issuer.fail(request.operation, outcome.error(), done);
  request.ended_at = issuer.state().now();
  request.completion = history.operations()[request.operation].completion;
  request.ended = history.operations()[request.operation].completed;
}

}  // namespace kahuna::sim::contention
