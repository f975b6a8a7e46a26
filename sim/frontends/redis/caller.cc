#include "sim/frontends/redis/caller.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "sim/frontends/redis/model/model.h"
#include "sim/frontends/redis/workload.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim::redis {
namespace {

bool is_unavailable(const Value& reply) {
  for (const char* start : {"NOTSENT", "CLUSTERDOWN", "TRYAGAIN", "LOADING", "ERR max number of",
                            "ERR the command reads too much"})
    if (reply.text.starts_with(start)) return true;
  return reply.is_unknown();
}

}  // namespace

Transcript& Caller::transcript() const {
  return *issuer.state().history.redis_transcript();
}

Call Caller::begin(std::string_view key, uint64_t arrival, bool writes) {
  return {issuer.begin({.family = family(),
                        .writes = writes,
                        .function = writes ? Function::kWrite : Function::kRead,
                        .arrival = arrival,
                        .key = issuer.state().history.name(key)}),
          ++transcript().events};
}

bool Caller::end(Call& call, const Value& reply, Issuer::Done done) {
  if (reply.is_unknown()) {
    issuer.give_up(call.operation, {ErrorCode::kUnknown, reply.text}, done);
  } else if (reply.is_error()) {
    call.outcome = Call::Outcome::kRefused;
    issuer.give_up(call.operation, {ErrorCode::kUnavailable, reply.text}, done);
  } else {
    call.outcome = Call::Outcome::kDone;
    call.ended = ++transcript().events;
    issuer.end(call.operation, Reply{.done = true}, done);
  }
  return call.is_done();
}

void Caller::reject(const Call& call, const Command& command, const Value& reply) const {
  transcript().wrong_replies.push_back(
      fmt::format("{} in #{} answers {}", describe(command), call.operation, describe(reply)));
}

Value Caller::send(Suspend s, std::span<const Command> commands, RandomStream& random,
                   int database) {
  std::unique_ptr<Connection> connection = pool.take(random);
  Value reply = connection->call(s, commands, database).back();
  pool.give_back(std::move(connection));
  return reply;
}

std::optional<Value> Caller::read_healed(Suspend s, const Command& command, int database) {
  constexpr int kAttemptsMax = 6;
  constexpr Duration kPause = Duration::millis(300), kTimeout = Duration::seconds(15);
  RandomStream random = issuer.host().random("redis-healed", ++healed_reads_);
  Clock& clock = *issuer.host().clock;
  const Time deadline = clock.now() + kTimeout;
  Pool unstopped(issuer);
  for (int attempt = 1;; ++attempt) {
    Value reply = unstopped.open(random)->call(s, std::array{command}, database)[0];
    if (is_command_error(reply) || (!reply.is_error() && !reply.is_unknown())) return reply;
    if (attempt == kAttemptsMax || clock.now() > deadline) {
      if (!is_unavailable(reply))
        transcript().wrong_replies.push_back(
            fmt::format("{} answers {} after healing", describe(command), describe(reply)));
      return std::nullopt;
    }
    s.sleep_until(clock.now() + kPause);
  }
}

}  // namespace kahuna::sim::redis
