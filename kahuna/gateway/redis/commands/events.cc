#include "kahuna/gateway/redis/commands/events.h"

#include <algorithm>
#include <utility>

#include "kahuna/gateway/redis/protocol/text.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "schemas/body.h"
#include "schemas/counters_generated.h"
#include "schemas/keys_generated.h"
#include "schemas/tables.h"

namespace kahuna::gateway::redis {
namespace {

// The place of an event is its code, which logs hold. So new ones go to the end.
constexpr EventType kEventTypes[] = {{},
                                     {"evicted", 'e'},
                                     {"expired", 'x'},
                                     {"del", 'g'},
                                     {"expire", 'g'},
                                     {"persist", 'g'},
                                     {"rename_from", 'g'},
                                     {"rename_to", 'g'},
                                     {"move_from", 'g'},
                                     {"move_to", 'g'},
                                     {"copy_to", 'g'},
                                     {"restore", 'g'},
                                     {"set", '$'},
                                     {"setrange", '$'},
                                     {"setbit", '$'},
                                     {"append", '$'},
                                     {"incrby", '$'},
                                     {"incrbyfloat", '$'},
                                     {"lpush", 'l'},
                                     {"rpush", 'l'},
                                     {"lpop", 'l', true},
                                     {"rpop", 'l', true},
                                     {"linsert", 'l'},
                                     {"lset", 'l'},
                                     {"lrem", 'l', true},
                                     {"ltrim", 'l', true},
                                     {"sortstore", 'l'},
                                     {"sadd", 's'},
                                     {"srem", 's', true},
                                     {"spop", 's', true},
                                     {"sinterstore", 's'},
                                     {"sunionstore", 's'},
                                     {"sdiffstore", 's'},
                                     {"hset", 'h'},
                                     {"hincrby", 'h'},
                                     {"hincrbyfloat", 'h'},
                                     {"hdel", 'h', true},
                                     {"zadd", 'z'},
                                     {"zincr", 'z'},
                                     {"zrem", 'z', true},
                                     {"zpopmin", 'z', true},
                                     {"zpopmax", 'z', true},
                                     {"zremrangebyrank", 'z', true},
                                     {"zremrangebyscore", 'z', true},
                                     {"zremrangebylex", 'z', true},
                                     {"zinterstore", 'z'},
                                     {"zunionstore", 'z'},
                                     {"zdiffstore", 'z'},
                                     {"zrangestore", 'z'},
                                     {"xadd", 't'},
                                     {"xtrim", 't'},
                                     {"xdel", 't'},
                                     {"xsetid", 't'},
                                     {"xgroup-create", 't'},
                                     {"xgroup-createconsumer", 't'},
                                     {"xgroup-delconsumer", 't'},
                                     {"xgroup-destroy", 't'},
                                     {"xgroup-setid", 't'},
                                     {"hexpire", 'h'},
                                     {"hpersist", 'h'},
                                     {"hexpired", 'h'},
                                     {"pfadd", '$'}};
static_assert(kEventTypes[uint8_t{partition::kEvictedEvent[0]}].name == "evicted");
static_assert(kEventTypes[uint8_t{partition::kRestoreEvent[0]}].name == "restore");
static_assert(kEventTypes[uint8_t{partition::kSetEvent[0]}].name == "set");

// Commands whose event has another name.
constexpr std::pair<std::string_view, std::string_view> kRenamedEvents[] = {
    {"setnx", "set"},        {"setex", "set"},          {"psetex", "set"},
    {"getset", "set"},       {"mset", "set"},           {"msetnx", "set"},
    {"msetex", "set"},       {"bitop", "set"},          {"bitfield", "setbit"},
    {"incr", "incrby"},      {"decr", "incrby"},        {"decrby", "incrby"},
    {"rename", "rename_to"}, {"renamenx", "rename_to"}, {"move", "move_to"},
    {"copy", "copy_to"},     {"lpushx", "lpush"},       {"rpushx", "rpush"},
    {"blpop", "lpop"},       {"brpop", "rpop"},         {"sort", "sortstore"},
    {"hmset", "hset"},       {"hsetnx", "hset"},        {"hgetdel", "hdel"},
    {"zincrby", "zincr"},    {"bzpopmin", "zpopmin"},   {"bzpopmax", "zpopmax"},
    {"pfmerge", "pfadd"}};

bool zadd_increments(Args args) {
  for (const std::string_view option : args.subspan(2)) {
    if (is_keyword(option, "incr")) return true;
    if (read_float(option)) break;
  }
  return false;
}

// The source and the destination may be one key.
std::string events_of_list_move(Args args, std::string_view key) {
  const bool names_ends = args.size() >= 5;
  std::string events;
  if (key == args[2])
    events += event_code(names_ends && is_keyword(args[4], "right") ? "rpush" : "lpush");
  if (key == args[1])
    events += event_code(names_ends && is_keyword(args[3], "left") ? "lpop" : "rpop");
  return events;
}

std::string events_of_value(const Command& command, Args args, std::string_view key) {
  const std::string_view name = command.name;
  if (name.ends_with("lmove") || name.ends_with("rpoplpush")) return events_of_list_move(args, key);
  if (name.ends_with("lmpop"))
    return event_code(is_keyword(args[end_of_keys(command, args)], "left") ? "lpop" : "rpop");
  if (name.ends_with("zmpop"))
    return event_code(is_keyword(args[end_of_keys(command, args)], "min") ? "zpopmin" : "zpopmax");
  if (name == "smove") return event_code(key == args[1] ? "srem" : "sadd");
  if (name == "zadd" && zadd_increments(args)) return event_code("zincr");
  // The commands on streams and on the expiry of fields call Database::notify().
  if (name.starts_with('x') || name == "hexpire" || name == "hpersist") return "";
  for (const auto& [its, event] : kRenamedEvents)
    if (its == name) return event_code(event);
  return event_code(name);
}

}  // namespace

const EventType& event_type(char code) {
  const size_t place = static_cast<uint8_t>(code);
  return kEventTypes[place < std::size(kEventTypes) ? place : 0];
}

std::string event_code(std::string_view name) {
  const EventType* found = std::ranges::find(kEventTypes, name, &EventType::name);
  if (found == std::end(kEventTypes)) return "";
  return {static_cast<char>(found - kEventTypes)};
}

std::string events_of(const Command& command, Args args, std::string_view key, KeyChange change) {
  std::string own = events_of_value(command, args, key);
  const EventType& type = event_type(own[0]);
  switch (change) {
    case KeyChange::kValue: return own;
    case KeyChange::kValueAndExpiry: return type.name == "set" ? own + event_code("expire") : own;
    // The end of a hold leaves the key's own time as it is.
    case KeyChange::kExpiry:
      return type.name == "restore" || command.name == "follow" ? "" : event_code("expire");
    case KeyChange::kNoExpiry: return command.name == "follow" ? "" : event_code("persist");
    case KeyChange::kRemoval: break;
  }
  if (type.name == "rename_to") return event_code("rename_from");
  if (type.name == "move_to") return event_code("move_from");
  return (type.shrinks ? own : "") + event_code("del");
}

// A deletion needs none, since the watch reports it.
void add_events(partition::Command& request, size_t commands) {
  using partition::RequestKind;
  if (request.kind == partition::kPut) {
    const auto put = Body<keys::Put>::read(request.body);
    const std::string events =
        event_code("set") + ((*put)->ttl_ms() > 0 ? event_code("expire") : "");
    request.body = make_body([&](auto& builder) {
      return keys::CreatePut(builder, (*put)->ttl_ms(), (*put)->keep_ttl(), 0, 0, 0,
                             /*flushable=*/true, bytes_in(builder, events));
    });
  } else if (request.kind == partition::kind_of(RequestKind::Add)) {
    const int64_t amount = (*Body<counters::Add>::read(request.body))->amount();
    const std::string events(commands, event_code("incrby")[0]);
    request.body = make_body([&](auto& builder) {
      return counters::CreateAdd(builder, amount, /*flushable=*/true, bytes_in(builder, events));
    });
  } else if (request.kind == partition::kind_of(RequestKind::Extend)) {
    const uint64_t ttl_ms = (*Body<keys::Extend>::read(request.body))->ttl_ms();
    request.body = make_body([&](auto& builder) {
      return keys::CreateExtend(builder, ttl_ms, bytes_in(builder, event_code("expire")));
    });
  }
}

}  // namespace kahuna::gateway::redis
