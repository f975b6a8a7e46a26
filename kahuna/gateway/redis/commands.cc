#include "kahuna/gateway/redis/commands.h"

#include <algorithm>
#include <array>
#include <utility>

#include "kahuna/gateway/redis/text.h"

namespace kahuna::gateway::redis {
namespace {

constexpr size_t kNameBytesMax = 32;
constexpr Keys kFirst{1, 1}, kAll{1, -1}, kPairs{1, -1, 2};
constexpr Keys kCounted{.first = 3, .is_counted = true};

using Handler = Result<Reply> (*)(Args args, Database& db);
using RunAt = Result<Reply> (*)(Args args, Database& db, Now now);

Command reads(std::string_view name, int arity, Keys keys, Handler run,
              const FastPath* fast_path = nullptr) {
  return {.name = name, .arity = arity, .keys = keys, .run = run, .fast_path = fast_path};
}
Command writes(std::string_view name, int arity, Keys keys, Handler run,
               const FastPath* fast_path = nullptr) {
  return {.name = name,
          .arity = arity,
          .keys = keys,
          .writes = true,
          .run = run,
          .fast_path = fast_path};
}
Command writes_at(std::string_view name, int arity, RunAt run, const Clock& clock,
                  const FastPath* fast_path = nullptr) {
  const auto run_now = [run, &clock](Args args, Database& db) {
    return run(args, db, clock.wall().nanos() / 1'000'000);
  };
  return {.name = name,
          .arity = arity,
          .keys = kFirst,
          .writes = true,
          .run = run_now,
          .fast_path = fast_path};
}
Command local(std::string_view name, int arity, Reply (*run_locally)(Args args, Client& client)) {
  return {.name = name, .arity = arity, .run_locally = run_locally};
}
Command searches(std::string_view name, int arity,
                 Result<Reply> (*search)(Suspend s, Args args, ServerContext& context)) {
  return {.name = name, .arity = arity, .search = search};
}
Command controls(std::string_view name, int arity, Control control, Keys keys = {}) {
  return {.name = name, .arity = arity, .keys = keys, .control = control};
}

}  // namespace

Commands::Commands(const Clock& clock, LockScripts& scripts)
    : scripts_(scripts),
      rows_{
          reads("get", 2, kFirst, get, &kFastGet),
          reads("mget", -2, kAll, mget),
          reads("exists", -2, kAll, exists),
          reads("type", 2, kFirst, type),
          reads("strlen", 2, kFirst, strlen),
          writes_at("set", -3, set, clock, &kFastSet),
          writes("setnx", 3, kFirst, setnx, &kFastSetnx),
          writes("setex", 4, kFirst, setex, &kFastSetex),
          writes("psetex", 4, kFirst, setex, &kFastSetex),
          writes("getset", 3, kFirst, getset),
          writes("getdel", 2, kFirst, getdel),
          writes_at("getex", -2, getex, clock),
          writes("mset", -3, kPairs, mset),
          writes("msetnx", -3, kPairs, msetnx),
          writes("del", -2, kAll, del, &kFastDel),
          writes("unlink", -2, kAll, del, &kFastDel),
          writes("delex", -2, kFirst, delex, &kFastDelex),
          writes("append", 3, kFirst, append),

          writes_at("expire", -3, expire, clock, &kFastExpire),
          writes_at("pexpire", -3, expire, clock, &kFastExpire),
          writes_at("expireat", -3, expire, clock),
          writes_at("pexpireat", -3, expire, clock),
          writes("persist", 2, kFirst, persist),
          reads("ttl", 2, kFirst, ttl),
          reads("pttl", 2, kFirst, ttl),

          writes("incr", 2, kFirst, incr, &kFastIncr),
          writes("decr", 2, kFirst, incr, &kFastIncr),
          writes("incrby", 3, kFirst, incr, &kFastIncr),
          writes("decrby", 3, kFirst, incr, &kFastIncr),
          writes("incrbyfloat", 3, kFirst, incrbyfloat),

          writes("hset", -4, kFirst, hset),
          writes("hmset", -4, kFirst, hset),
          writes("hsetnx", 4, kFirst, hsetnx),
          writes("hdel", -3, kFirst, hdel),
          writes("hincrby", 4, kFirst, hincrby),
          reads("hget", 3, kFirst, hget),
          reads("hmget", -3, kFirst, hmget),
          reads("hgetall", 2, kFirst, hgetall),
          reads("hkeys", 2, kFirst, hgetall),
          reads("hvals", 2, kFirst, hgetall),
          reads("hexists", 3, kFirst, hexists),
          reads("hlen", 2, kFirst, hlen),

          runs_script("eval", -3, kCounted, /*writes=*/true),
          runs_script("evalsha", -3, kCounted, /*writes=*/true),
          runs_script("script", -2, {}, /*writes=*/false),

          searches("scan", -2, scan),
          searches("keys", 2, keys),
          searches("dbsize", 1, dbsize),
          searches("info", -1, info),

          local("hello", -1, hello),
          local("auth", -2, auth),
          local("ping", -1, ping),
          local("echo", 2, echo),
          local("select", 2, select),
          local("client", -2, client),
          local("command", -1, command),
          local("config", -2, config),
          local("time", 1, time),
          local("cluster", -2, cluster),

          controls("multi", 1, Control::kMulti),
          controls("exec", 1, Control::kExec),
          controls("discard", 1, Control::kDiscard),
          controls("watch", -2, Control::kWatch, kAll),
          controls("unwatch", 1, Control::kUnwatch),
          controls("quit", -1, Control::kQuit),
          controls("reset", 1, Control::kReset),
      } {
  for (const Command& row : rows_) by_name_.emplace(row.name, &row);
}

Command Commands::runs_script(std::string_view name, int arity, Keys keys, bool writes) {
  return {.name = name,
          .arity = arity,
          .keys = keys,
          .writes = writes,
          .run = [this](Args args, Database& db) { return scripts_.run(args, db); }};
}

const Command* Commands::find(std::string_view name) const {
  std::array<char, kNameBytesMax> lower{};
  if (name.size() > lower.size()) return nullptr;
  std::transform(name.begin(), name.end(), lower.begin(),
                 [](char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c | 0x20) : c; });
  const auto found = by_name_.find(std::string_view(lower.data(), name.size()));
  return found == by_name_.end() ? nullptr : found->second;
}

size_t end_of_keys(const Command& command, Args args) {
  const Keys& keys = command.keys;
  const auto first = static_cast<size_t>(keys.first);
  if (keys.is_counted) {
    const std::optional<int64_t> count = read_integer(args[first - 1]);
    const bool is_wrong =
        !count || *count < 0 || *count > static_cast<int64_t>(args.size() - first);
    return is_wrong ? first : first + static_cast<size_t>(*count);
  }
  return keys.last < 0 ? args.size() + 1 - static_cast<size_t>(-keys.last)
                       : static_cast<size_t>(keys.last) + 1;
}

Reply wrong_arity(std::string_view command) {
  return Reply::error("ERR wrong number of arguments for '" + std::string(command) + "' command");
}
Reply syntax_error() {
  return Reply::error("ERR syntax error");
}
Reply not_an_integer() {
  return Reply::error("ERR value is not an integer or out of range");
}

}  // namespace kahuna::gateway::redis
