#include "sim/application/protocols/redis_text.h"

#include <fmt/core.h>

#include "sim/faults/spec.h"

namespace kahuna::sim {
namespace {

constexpr size_t kShownHashDigits = 8;

std::string shown_args(std::span<const std::string> args) {
  std::string text;
  for (const std::string& arg : args) {
    if (text.size() > kShownListBytes) return text + fmt::format(" ... {} in all", args.size());
    add_item(text, brief(arg));
  }
  return text;
}

std::string command_text(const RedisCommand& command, const RedisScript* script) {
  const std::span args(command.args);
  if (command.is_script_load()) return fmt::format("SCRIPT LOAD <{}>", script->summary);
  std::string text = brief(command.name);
  if (!command.is_eval() || args.size() < 2) {
    add_item(text, shown_args(args.first(command.first_secret())));
    return text + (command.first_secret() < args.size() ? " ***" : "");
  }
  text +=
      fmt::format(" <{}>", script ? script->summary : brief(args[0].substr(0, kShownHashDigits)));
  const std::span keys = command.script_keys(), rest = args.subspan(2 + keys.size());
  add_item(text, shown_args(keys));
  return rest.empty() ? text : text + " with " + shown_args(rest);
}

// Whether polls or renewals may differ in this argument. They never do in a key.
bool may_vary(const RedisCommand& command, const RedisScript* script, size_t index) {
  const std::string_view arg = command.args[index];
  const bool is_number = arg.find_first_not_of("0123456789.(") == std::string_view::npos;
  if (command.is_eval()) {
    if (index < 2 + command.script_keys().size()) return false;
    const bool is_renewal = script && script->effect == CallEffect::kRenewal;
    return is_renewal ? is_number : is_token_or_time(arg);
  }
  if (command.is("BLMPOP BZMPOP")) return index == 0;
  if (index == 0) return false;
  if (command.is("SET SETNX")) return index == 1 || is_number;
  if (command.is("XREAD XREADGROUP")) return is_among(command.args[index - 1], "BLOCK block");
  if (command.is_blocking()) return index + 1 == command.args.size();
  if (command.is("ZRANGE ZRANGEBYSCORE ZREVRANGEBYSCORE ZCOUNT ZREMRANGEBYSCORE"))
    return is_number && is_token_or_time(arg.substr(arg.starts_with('(')));
  return is_number && (command.is_expire() || command.is("GETEX"));
}

bool is_unknown_outcome(const RedisReply& reply) {
  return reply.is_error() && reply.text.starts_with("ERR outcome unknown");
}

bool has_changed_nothing(const RedisCommand& command, const RedisScript* script,
                         const RedisReply& reply) {
  if (is_unknown_outcome(reply)) return false;
  // A script may fail after a write.
  if (reply.is_error())
    return !command.is_eval() || is_among(reply.text.substr(0, reply.text.find(' ')),
                                          "NOSCRIPT CLUSTERDOWN TRYAGAIN LOADING");
  if (script) return script->refuses_before_writing && reply.is_negative();
  if (command.is("SET"))
    return command.has("GET", 2) ? command.has(reply.is_nil() ? "XX" : "NX", 2) : reply.is_nil();
  const bool is_empty = (reply.type == '*' || reply.type == '~') && reply.items.empty();
  return (reply.is_negative() || is_empty) &&
         (command.is_blocking() || command.is_expire() ||
          command.is("SETNX MSETNX HSETNX DEL UNLINK GETDEL GETEX PERSIST LPOP RPOP LMPOP LMOVE "
                     "RPOPLPUSH LREM SPOP SADD SREM HDEL ZPOPMIN ZPOPMAX ZMPOP ZREM "
                     "ZREMRANGEBYSCORE XREADGROUP"));
}

}  // namespace

CallRequest redis_request(const RedisCommand& command, const RedisScript* script,
                          uint64_t database) {
  CallRequest request{.text = command_text(command, script),
                      .shape = shape_of(command.name, database),
                      .subject = shape_of(command.arg(command.is_eval() ? 2 : 0), database),
                      .effect = redis_effect(command, script, nullptr)};
  for (size_t i = 0; i < command.args.size(); ++i)
    request.shape = shape_of(may_vary(command, script, i) ? "" : command.arg(i), request.shape);
  if (command.is("MULTI DISCARD SCRIPT")) request.role = CallRequest::Role::kOther;
  if (command.is_handshake()) request.role = CallRequest::Role::kHandshake;
  return request;
}

CallResult redis_result(const RedisCommand& command, const RedisReply& reply) {
  CallResult result{CallOutcome::kOk, reply.shown(), reply.shape()};
  if (reply.is_error()) {
    result.outcome = is_unknown_outcome(reply) ? CallOutcome::kUnknown : CallOutcome::kFailed;
    // An error may quote the arguments.
    if (command.first_secret() < command.args.size() && result.text.contains('\''))
      result.text = result.text.substr(0, result.text.find('\'')) + "***";
  } else if (command.is_script_load()) {
    result.text = reply.text.substr(0, kShownHashDigits);
  } else if (command.is("TTL PTTL") && !reply.text.starts_with('-')) {
    result.shape = shape_of("countdown");
    result.countdown = static_cast<int64_t>(parse_number(reply.text).value_or(0));
  }
  return result;
}

CallEffect redis_effect(const RedisCommand& command, const RedisScript* script,
                        const RedisReply* reply) {
  if (command.is_read() || command.is_handshake() ||
      (command.is("SCRIPT") && command.has("LOAD EXISTS", 0)))
    return CallEffect::kNone;
  if (script && script->effect != CallEffect::kWrite) return script->effect;
  return reply && has_changed_nothing(command, script, *reply) ? CallEffect::kNone
                                                               : CallEffect::kWrite;
}

}  // namespace kahuna::sim
