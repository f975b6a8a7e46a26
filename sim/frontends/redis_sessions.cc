#include "sim/frontends/redis_sessions.h"

#include <algorithm>
#include <array>

#include "sim/frontends/redis_checker.h"
#include "sim/frontends/redis_draws.h"
#include "sim/frontends/redis_model.h"
#include "sim/frontends/redis_workload.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim::redis {
namespace {

// Follows the cursor to its end, and returns the keys of all pages.
Value scan_all(Suspend s, Connection& connection, Command command) {
  constexpr int kPagesMax = 1000;
  std::vector<Value> keys;
  for (int page = 0; page < kPagesMax; ++page) {
    Value reply = connection.call(s, std::array{command})[0];
    if (reply.is_error() || reply.is_unknown()) return reply;
    if (reply.items.size() != 2) break;
    keys.insert(keys.end(), reply.items[1].items.begin(), reply.items[1].items.end());
    command[1] = reply.items[0].text;
    if (command[1] == "0") return Value::list(std::move(keys));
  }
  return {Value::Type::kMalformed, "a page is malformed, or the scan does not end"};
}

// New keys take over before a report grows long or the checker has to leave the session.
bool is_used_up(const Session& session) {
  constexpr size_t kPipelinesMax = 40;
  size_t unknown = 0;
  for (const Pipeline& pipeline : session.pipelines)
    unknown += std::ranges::count_if(pipeline.replies, &Value::is_unknown);
  return session.pipelines.size() >= kPipelinesMax || unknown >= kUnknownWritesMax;
}

}  // namespace

Transcript& Sessions::transcript() const {
  return *issuer_.state().history.redis_transcript();
}
Duration Sessions::now() const {
  return issuer_.state().fastest_clock(issuer_.state().true_time_context);
}
int64_t Sessions::wall_ms() const {
  return issuer_.host().clock->wall().nanos() / 1'000'000;
}

size_t Sessions::take_session() {
  if (idle_.empty()) {
    transcript().sessions.emplace_back();
    return transcript().sessions.size() - 1;
  }
  const size_t session = idle_.back();
  idle_.pop_back();
  return session;
}

void Sessions::send_pipeline(Suspend s, uint64_t arrival, RandomStream& random) {
  const size_t session = take_session();
  std::vector<Command> commands = draw_pipeline(
      random, session, transcript().has_right_clocks ? std::optional(wall_ms()) : std::nullopt);
  run(s, session, arrival, std::move(commands), pool_.take(random));
}

void Sessions::send_transaction(Suspend s, const std::string& host, RandomStream& random) {
  const size_t session = take_session();
  std::vector<Command> commands = draw_transaction(random, session);
  run(s, session, kNoArrival, std::move(commands), pool_.open(host, random));
}

void Sessions::run(Suspend s, size_t session, uint64_t arrival, std::vector<Command> commands,
                   std::unique_ptr<Connection> connection) {
  std::deque<Pipeline>& pipelines = transcript().sessions[session].pipelines;
  const bool writes = std::ranges::any_of(commands, is_write);
  // The keys of the operations are read after healing, and splits aim at them.
  const std::string key = private_key(session, pipelines.size() % kPrivateKeys);
  const OperationNumber number =
      issuer_.begin({.family = family(),
                     .writes = writes,
                     .function = writes ? Function::kWrite : Function::kRead,
                     .arrival = arrival,
                     .key = issuer_.state().history.name(key)});
  Pipeline& pipeline = pipelines.emplace_back(number, commands, std::vector<Value>(commands.size()),
                                              now(), now(), wall_ms());
  pipeline.replies = commands[0][0] == "SCAN" ? std::vector{scan_all(s, *connection, commands[0])}
                                              : connection->call(s, commands);
  pipeline.answered = now();
  // Redis promises no order of the keys.
  if (commands.back()[0] == "SCAN" || commands.back()[0] == "KEYS")
    std::ranges::sort(pipeline.replies.back().items, {}, &Value::text);
  end(pipeline);
  pool_.give_back(std::move(connection));
  if (!is_used_up(transcript().sessions[session])) idle_.push_back(session);
}

void Sessions::end(const Pipeline& pipeline) {
  const auto has_failed = [](const Value& reply) {
    return reply.is_unknown() || (reply.is_error() && !is_command_error(reply));
  };
  if (std::ranges::none_of(pipeline.replies, has_failed))
    return issuer_.end(pipeline.operation, Reply{.done = true});
  const bool did_nothing = std::ranges::all_of(
      pipeline.replies, [](const Value& reply) { return reply.is_error() && !reply.is_unknown(); });
  issuer_.fail(pipeline.operation,
               {did_nothing ? ErrorCode::kUnavailable : ErrorCode::kUnknown, "a command failed"});
}

void Sessions::read(std::string_view key, Issuer::Done done) {
  const OperationNumber number =
      issuer_.begin({.family = family(), .key = issuer_.state().history.name(key)});
  auto on_found = [this, number, key = std::string(key), sent = now(),
                   done = std::move(done)](Result<std::optional<client::Value>> found) mutable {
    if (!found) return issuer_.fail(number, found.error(), done);
    // The workload's strings are printable, and the encoding of a hash is not.
    const bool is_string = *found && std::ranges::all_of((*found)->value, [](char letter) {
      return letter >= ' ' && letter <= '~';
    });
    const Command command{is_string ? "GET" : "EXISTS", key};
    const Value reply =
        is_string ? Value::bulk((*found)->value) : Value::integer(found->has_value());
    Session& session = transcript().sessions[*session_of(key)];
    session.final_reads.push_back({number, {command}, {reply}, sent, now()});
    issuer_.end(number, Reply{.done = true}, done);
  };
  issuer_.client().get(key, std::nullopt, std::move(on_found));
}

}  // namespace kahuna::sim::redis
