#include "sim/records/redis_commands.h"

#include <fmt/core.h>

#include "sim/records/protocol.h"

namespace kahuna::sim::records {
namespace {

using redis::Value;

void shows_done(const Value& reply, Step& step) {
  step.is_done = reply.text == "OK" || reply.number == 1;
}
void shows_string(const Value& reply, Step& step) {
  step.before = reply.type == Value::Type::kNil ? kAbsent : seen_of(reply.text);
}
void shows_existence(const Value& reply, Step& step) {
  step.before.exists = reply.number == 1;
}
void shows_type(const Value& reply, Step& step) {
  step.before.type = reply.text == "string" ? Type::kString
                     : reply.text == "list" ? Type::kList
                                            : Type::kNone;
}
void shows_ttl(const Value& reply, Step& step) {
  step.before = {.exists = reply.number != -2, .ttl_ms = std::max<int64_t>(reply.number, 0)};
}
void shows_list(const Value& reply, Step& step) {
  step.before = {.type = reply.items.empty() ? Type::kNone : Type::kList, .value = ""};
  for (const Value& item : reply.items) *step.before.value += item.text + ' ';
}
void shows_result(const Value& reply, Step& step) {
  if (reply.type == Value::Type::kNil)
    step.before = kAbsent;
  else
    step.result = reply.type == Value::Type::kInteger ? std::to_string(reply.number) : reply.text;
}

enum class Ttl : uint8_t { kAny, kNone, kSome };

struct RedisRow {
  Verb verb;
  If condition;
  // {k} key, {to} target, {v} value, {n} amount, {ms} time to live, {c} compared value, and {ttl} the
  // option of SET for the time to live.
  std::string_view pattern;
  void (*note)(const Value&, Step&) = shows_done;
  Ttl ttl = Ttl::kAny;

  bool fits(const Step& step) const {
    return step.verb == verb && step.condition.kind == condition && step.lease == 0 &&
           (ttl == Ttl::kAny || (!step.keeps_ttl && (ttl == Ttl::kSome) == (step.ttl_ms > 0)));
  }
};

constexpr auto kRedisRows = std::to_array<RedisRow>({
    {Verb::kGet, If::kAlways, "GET {k}", shows_string},
    {Verb::kGet, If::kAlways, "PTTL {k}", shows_ttl},
    {Verb::kGet, If::kAlways, "EXISTS {k}", shows_existence},
    {Verb::kGet, If::kAlways, "TYPE {k}", shows_type},
    {Verb::kRange, If::kAlways, "LRANGE {k} 0 -1", shows_list},
    {Verb::kPut, If::kAlways, "SET {k} {v}{ttl}"},
    {Verb::kPut, If::kAlways, "SET {k} {v} GET{ttl}", shows_string},
    {Verb::kPut, If::kAlways, "MSETEX 1 {k} {v}{ttl}"},
    {Verb::kPut, If::kAlways, "MSET {k} {v}", shows_done, Ttl::kNone},
    {Verb::kPut, If::kAlways, "GETSET {k} {v}", shows_string, Ttl::kNone},
    {Verb::kPut, If::kAlways, "PSETEX {k} {ms} {v}", shows_done, Ttl::kSome},
    {Verb::kPut, If::kAbsent, "SET {k} {v} NX{ttl}"},
    {Verb::kPut, If::kAbsent, "SETNX {k} {v}", shows_done, Ttl::kNone},
    {Verb::kPut, If::kAbsent, "MSETNX {k} {v}", shows_done, Ttl::kNone},
    {Verb::kPut, If::kExists, "SET {k} {v} XX{ttl}"},
    {Verb::kPut, If::kExists, "SET {k} {v} XX GET{ttl}", shows_string},
    {Verb::kPut, If::kValue, "SET {k} {v} IFEQ {c}{ttl}"},
    {Verb::kDelete, If::kAlways, "DEL {k}"},
    {Verb::kDelete, If::kAlways, "PEXPIRE {k} 0"},
    {Verb::kDelete, If::kAlways, "GETDEL {k}", shows_string},
    {Verb::kDelete, If::kValue, "DELEX {k} IFEQ {c}"},
    {Verb::kExtend, If::kAlways, "PEXPIRE {k} {ms}", shows_done, Ttl::kSome},
    {Verb::kExtend, If::kAlways, "GETEX {k} PX {ms}", shows_string, Ttl::kSome},
    {Verb::kExtend, If::kNoTtl, "PEXPIRE {k} {ms} NX", shows_done, Ttl::kSome},
    {Verb::kExtend, If::kHasTtl, "PEXPIRE {k} {ms} XX", shows_done, Ttl::kSome},
    {Verb::kExtend, If::kTtlBelow, "PEXPIRE {k} {ms} GT", shows_done, Ttl::kSome},
    {Verb::kExtend, If::kTtlAbove, "PEXPIRE {k} {ms} LT", shows_done, Ttl::kSome},
    {Verb::kExtend, If::kHasTtl, "PERSIST {k}", shows_done, Ttl::kNone},
    {Verb::kExtend, If::kHasTtl, "GETEX {k} PERSIST", shows_string, Ttl::kNone},
    {Verb::kAdd, If::kAlways, "INCRBY {k} {n}", shows_result},
    {Verb::kAppend, If::kAlways, "APPEND {k} {v}", shows_result},
    {Verb::kPush, If::kAlways, "RPUSH {k} {v}", shows_result},
    {Verb::kPop, If::kAlways, "LPOP {k}", shows_result},
    {Verb::kRename, If::kAlways, "RENAME {k} {to}"},
    {Verb::kRename, If::kAbsent, "RENAMENX {k} {to}"},
    {Verb::kCopy, If::kAlways, "COPY {k} {to} REPLACE"},
    {Verb::kCopy, If::kAbsent, "COPY {k} {to}"},
});

}  // namespace

bool has_redis_command(const Step& step) {
  return std::ranges::any_of(kRedisRows, [&](const RedisRow& row) { return row.fits(step); });
}

RedisCommand draw_redis_command(Actor& actor, Call& call, Step& step) {
  std::vector<const RedisRow*> rows;
  for (const RedisRow& row : kRedisRows)
    if (row.fits(step)) rows.push_back(&row);
  const RedisRow& row = *rows.at(actor.random.below(rows.size()));
  const std::string ttl = step.ttl_ms > 0 ? fmt::format(" PX {}", step.ttl_ms) : "";
  redis::Command words = redis::command_of(fmt::format(
      fmt::runtime(row.pattern), fmt::arg("k", actor.name(step)),
      fmt::arg("to", actor.round.name(step.to)), fmt::arg("v", step.value),
      fmt::arg("n", step.number), fmt::arg("ms", step.ttl_ms), fmt::arg("c", step.condition.value),
      fmt::arg("ttl", step.keeps_ttl ? " KEEPTTL" : ttl)));
  step.needs_string = row.note == shows_string;
  call.may_share_commit = true;
  call.protocol += " " + words[0];
  return {std::move(words), row.note};
}

Result<> redis_outcome(const Value& reply) {
  if (reply.is_unknown()) return fail(ErrorCode::kUnknown, reply.text);
  if (reply.is_error()) return fail(ErrorCode::kUnavailable, reply.text);
  return {};
}

Result<> note_redis_reply(const RedisCommand& command, const Value& reply, Step& step) {
  if (redis_outcome(reply)) {
    command.note(reply, step);
  } else if (reply.text.starts_with("WRONGTYPE") || reply.text.contains("of string type")) {
    const bool needs_list = is_any(step.verb, Verb::kPush, Verb::kPop, Verb::kRange);
    step.before.type = needs_list ? Type::kString : Type::kList;
  } else if (reply.text.contains("no such key")) {
    step.before = kAbsent;
  } else if (reply.text.contains("not an integer") || reply.text.contains("belongs to a lease")) {
    step.is_done = false;
  } else {
    return redis_outcome(reply);
  }
  return {};
}

}  // namespace kahuna::sim::records
