// Calls through the Redis port: single commands, pipelines, MULTI, WATCH and Lua.
#include "sim/records/protocol.h"
#include "sim/records/redis_commands.h"

namespace kahuna::sim::records {
namespace {

using redis::Value;

std::vector<RedisCommand> draw_redis_commands(Actor& actor, Call& call) {
  std::vector<RedisCommand> commands;
  for (Step& step : call.steps) commands.push_back(draw_redis_command(actor, call, step));
  return commands;
}

std::vector<Value> send_redis(Actor& actor, const std::vector<redis::Command>& commands,
                              std::unique_ptr<redis::Connection> connection = nullptr) {
  if (!connection) connection = actor.redis.take(actor.random);
  std::vector<Value> replies = connection->call(actor.s, commands);
  if (redis_outcome(replies.back())) actor.redis.give_back(std::move(connection));
  return replies;
}

// Each step becomes a call of its own. `last` keeps the last one.
Result<> redis_pipeline(Actor& actor, Call& last) {
  std::vector<Call*> calls;
  for (const Step& step : std::span(last.steps).first(last.steps.size() - 1))
    calls.push_back(&actor.begin({.protocol = last.protocol, .steps = {step}}));
  last.steps.erase(last.steps.begin(), last.steps.end() - 1);
  calls.push_back(&last);
  std::vector<RedisCommand> commands;
  std::vector<redis::Command> words;
  for (Call* call : calls)
    words.push_back(commands.emplace_back(draw_redis_command(actor, *call, call->steps[0])).words);
  const std::vector<Value> replies = send_redis(actor, words);
  for (size_t i = 0; i + 1 < calls.size(); ++i) {
    const Result<> outcome = note_redis_reply(commands[i], replies[i], calls[i]->steps[0]);
    actor.end(*calls[i], outcome);
    calls[i + 1]->follows = outcome ? calls[i]->operation : calls[i]->follows;
  }
  return note_redis_reply(commands.back(), replies.back(), last.steps[0]);
}

// `reply` is that of EXEC or EVAL.
Result<> note_redis_replies(Actor& actor, Call& call, const std::vector<RedisCommand>& commands,
                            const Value& reply) {
  RETURN_IF_ERROR(redis_outcome(reply));
  bool is_sound = reply.items.size() == commands.size();
  for (size_t i = 0; is_sound && i < commands.size(); ++i)
    is_sound = note_redis_reply(commands[i], reply.items[i], call.steps[i]).has_value();
  return is_sound ? Result<>() : actor.reject(describe(call) + " answers " + describe(reply));
}

Result<> redis_exec(Actor& actor, Call& call, std::unique_ptr<redis::Connection> connection) {
  const std::vector<RedisCommand> commands = draw_redis_commands(actor, call);
  std::vector<redis::Command> words{{"MULTI"}};
  for (const RedisCommand& command : commands) words.push_back(command.words);
  words.push_back({"EXEC"});
  const Value reply = send_redis(actor, words, std::move(connection)).back();
  if (reply.type == Value::Type::kNil && !call.guards.empty()) return not_committed();
  call.guards_held = true;
  return note_redis_replies(actor, call, commands, reply);
}

Result<> redis_multi(Actor& actor, Call& call) {
  return redis_exec(actor, call, nullptr);
}

Result<> redis_watch(Actor& actor, Call& call) {
  const int64_t number = actor.round.watches++;
  CHECK_LT(number, int64_t{kWatchesMax});
  Call drawn{.protocol = "redis WATCH", .is_snapshot = true};
  redis::Command words{"WATCH"};
  for (size_t key = 0; key < kNames; ++key) {
    if (key != call.steps[0].key && actor.random.chance(3, 4)) continue;
    drawn.steps.push_back({.verb = Verb::kWatch, .key = key, .number = number});
    call.guards.push_back({If::kUnchanged, key, number});
    words.push_back(actor.round.name(key));
  }
  std::unique_ptr<redis::Connection> connection = actor.redis.take(actor.random);
  Call& watch = actor.begin(std::move(drawn));
  actor.end(watch, redis_outcome(connection->call(actor.s, std::array{words})[0]));
  if (watch.outcome != Call::Outcome::kDone) return not_committed();
  // The checker can place WATCH behind any write that overlaps it, so leave room for a whole write.
  if (actor.random.chance(1, 2)) actor.sleep(std::min(2 * actor.round.latency_ms, kShortTtlMsMax));
  call.began = watch.ended + 1;
  return redis_exec(actor, call, std::move(connection));
}

// The script declares only its first key. Each command follows the number of its words.
// Lua rounds large integers, as in Redis, so the script returns those as text.
Result<> redis_lua(Actor& actor, Call& call) {
  constexpr const char* kScript =
      "local replies, at = {}, 1 "
      "while at <= #ARGV do "
      "replies[#replies + 1] = redis.pcall(unpack(ARGV, at + 1, at + ARGV[at])) "
      "if ARGV[at + 1] == 'INCRBY' and type(replies[#replies]) == 'number' "
      "and replies[#replies] >= 2^53 then replies[#replies] = redis.call('GET', ARGV[at + 2]) end "
      "at = at + ARGV[at] + 1 "
      "end "
      "return replies";
  const std::vector<RedisCommand> commands = draw_redis_commands(actor, call);
  redis::Command words{"EVAL", kScript, "1", actor.name(call.steps[0])};
  for (const RedisCommand& command : commands) {
    words.push_back(std::to_string(command.words.size()));
    words.insert(words.end(), command.words.begin(), command.words.end());
  }
  return note_redis_replies(actor, call, commands, send_redis(actor, {words})[0]);
}

Result<> redis_keys(Actor& actor, Call& call) {
  const Value reply = send_redis(actor, {{"KEYS", actor.round.prefix() + "*"}})[0];
  for (const Value& key : reply.items) actor.note_item(call, key.text, {.exists = true});
  return redis_outcome(reply);
}

}  // namespace

std::span<const Protocol> redis_protocols() {
  constexpr Reach kDurable = Reach::kDurable;
  static constexpr std::array kAll{
      Protocol{"redis", 16, Shape::kOneStep, redis_pipeline, has_redis_command, kDurable},
      Protocol{"redis pipeline", 4, Shape::kSteps, redis_pipeline, has_redis_command, kDurable},
      Protocol{"redis MULTI", 8, Shape::kSteps, redis_multi, has_redis_command, kDurable},
      Protocol{"redis watched MULTI", 7, Shape::kSteps, redis_watch, has_redis_command, kDurable},
      Protocol{"redis EVAL", 8, Shape::kSteps, redis_lua, has_redis_command, kDurable},
      Protocol{"redis KEYS", 1, Shape::kListing, redis_keys, nullptr, kDurable}};
  return kAll;
}

}  // namespace kahuna::sim::records
