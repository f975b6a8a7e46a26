#include "kahuna/gateway/redis/commands/commands.h"

#include <algorithm>
#include <array>
#include <utility>

#include "kahuna/gateway/redis/clients.h"
#include "kahuna/gateway/redis/protocol/limits.h"
#include "kahuna/gateway/redis/protocol/text.h"
#include "kahuna/gateway/redis/streams/streams.h"
#include "kahuna/gateway/redis/types/types.h"

namespace kahuna::gateway::redis {
namespace {

constexpr Keys kFirst{1, 1}, kAll{1, -1}, kPairs{1, -1, 2}, kSecond{2, 2}, kFirstTwo{1, 2};
constexpr Keys kScriptKeys{.first = 3, .is_counted = true, .skips_empty = true};
constexpr Keys kCountedPairs{.first = 2, .step = 2, .is_counted = true};

using Handler = Result<Reply> (*)(Args args, Database& db);
using RunAt = Result<Reply> (*)(Args args, Database& db, Now now);
using Needs = decltype(Command::needs);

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
Command reads_at(std::string_view name, RunAt run, const Clock& clock) {
  Command command = writes_at(name, 2, run, clock);
  command.writes = false;
  return command;
}
Command inspecting(Command command) {
  command.inspects = true;
  return command;
}
Command local(std::string_view name, int arity, Reply (*run_locally)(Args args, Client& client)) {
  return {.name = name, .arity = arity, .run_locally = run_locally};
}
Command setting(std::string_view name, int arity, Reply (*run_locally)(Args args, Client& client)) {
  return {.name = name, .arity = arity, .run_locally = run_locally, .sets_state = true};
}
Command scoped(std::string_view name, int arity, Result<Reply> (*run)(Args args, Scope& scope),
               Needs needs) {
  return {.name = name, .arity = arity, .run_in_scope = run, .needs = needs};
}
Command controls(std::string_view name, int arity, Control control, Keys keys = {},
                 Needs needs = nullptr) {
  return {.name = name,
          .arity = arity,
          .keys = keys,
          .control = control,
          .is_for_scripts = false,
          .sets_state = true,
          .needs = needs};
}

// These change one trait of a row.
Command with(bool Command::* trait, Command command, bool value = true) {
  command.*trait = value;
  return command;
}
Command with(Keys keys, Command command) {
  command.keys = keys;
  return command;
}
Command blind(Command command) {
  return with(&Command::may_be_blind, std::move(command));
}
Command peeking(Command command) {
  return with(&Command::ignores_values, std::move(command));
}
Command at_leader(Command command) {
  return with(&Command::runs_at_leader, std::move(command));
}
Command not_for_scripts(Command command) {
  return with(&Command::is_for_scripts, std::move(command), false);
}
Command after_commit(Command command) {
  return with(&Command::follows_commit, std::move(command));
}
Command evaluates(std::string_view name, bool writes) {
  const Command command = with(kScriptKeys, scoped(name, -3, eval, needs_to_evaluate));
  return not_for_scripts(at_leader(with(&Command::writes, command, writes)));
}

std::vector<Command> key_commands(const Clock& clock) {
  return {
      reads("get", 2, kFirst, get, &kFastGet),
      reads("mget", -2, kAll, mget),
      inspecting(peeking(reads("exists", -2, kAll, exists))),
      peeking(reads("touch", -2, kAll, exists)),
      inspecting(reads("type", 2, kFirst, type)),
      reads("strlen", 2, kFirst, strlen),
      reads("digest", 2, kFirst, digest),
      blind(writes_at("set", -3, set, clock, &kFastSet)),
      writes("setnx", 3, kFirst, setnx, &kFastSetnx),
      blind(writes("setex", 4, kFirst, setex, &kFastSetex)),
      blind(writes("psetex", 4, kFirst, setex, &kFastSetex)),
      writes("getset", 3, kFirst, getset),
      writes("getdel", 2, kFirst, getdel),
      writes_at("getex", -2, getex, clock),
      blind(writes("mset", -3, kPairs, mset)),
      writes("msetnx", -3, kPairs, msetnx),
      blind(with(kCountedPairs, writes_at("msetex", -4, msetex, clock))),
      peeking(writes("del", -2, kAll, del, &kFastDel)),
      peeking(writes("unlink", -2, kAll, del, &kFastDel)),
      writes("delex", -2, kFirst, delex, &kFastDelex),
      writes("append", 3, kFirst, append),

      reads("getrange", 4, kFirst, getrange),
      reads("substr", 4, kFirst, getrange),
      at_leader(writes("setrange", 4, kFirst, setrange)),
      reads("getbit", 3, kFirst, getbit),
      at_leader(writes("setbit", 4, kFirst, setbit)),
      reads("bitcount", -2, kFirst, bitcount),
      reads("bitpos", -3, kFirst, bitpos),
      writes("bitop", -4, {2, -1}, bitop),
      at_leader(writes("bitfield", -2, kFirst, bitfield)),
      reads("bitfield_ro", -2, kFirst, bitfield),
      reads("lcs", -3, kFirstTwo, lcs),

      at_leader(writes("rename", 3, kFirstTwo, rename)),
      at_leader(writes("renamenx", 3, kFirstTwo, rename)),
      at_leader(writes("copy", -3, kFirstTwo, copy)),
      at_leader(writes("move", 3, kFirst, move)),
      at_leader(reads("dump", 2, kFirst, dump)),
      at_leader(writes_at("restore", -4, restore, clock)),
      inspecting(reads("object", -2, kSecond, object)),
      inspecting(reads("memory", -2, kSecond, memory)),

      peeking(writes_at("expire", -3, expire, clock, &kFastExpire)),
      peeking(writes_at("pexpire", -3, expire, clock, &kFastExpire)),
      peeking(writes_at("expireat", -3, expire, clock)),
      peeking(writes_at("pexpireat", -3, expire, clock)),
      peeking(writes("persist", 2, kFirst, persist)),
      inspecting(peeking(reads("ttl", 2, kFirst, ttl))),
      inspecting(peeking(reads("pttl", 2, kFirst, ttl))),
      inspecting(peeking(reads_at("expiretime", expiretime, clock))),
      inspecting(peeking(reads_at("pexpiretime", expiretime, clock))),

      writes("incr", 2, kFirst, incr, &kFastIncr),
      writes("decr", 2, kFirst, incr, &kFastIncr),
      writes("incrby", 3, kFirst, incr, &kFastIncr),
      writes("decrby", 3, kFirst, incr, &kFastIncr),
      writes("incrbyfloat", 3, kFirst, incrbyfloat),
  };
}

std::vector<Command> server_commands() {
  return {
      evaluates("eval", /*writes=*/true),
      evaluates("evalsha", /*writes=*/true),
      evaluates("eval_ro", /*writes=*/false),
      evaluates("evalsha_ro", /*writes=*/false),
      not_for_scripts(scoped("script", -2, script, needs_to_manage_scripts)),

      scoped("scan", -2, scan, needs_to_list),
      scoped("keys", 2, keys, needs_to_list),
      scoped("dbsize", 1, dbsize, needs_to_list),
      scoped("randomkey", 1, randomkey, needs_to_list),
      with(&Command::writes, scoped("flushdb", -1, flush, needs_to_flush)),
      with(&Command::writes, scoped("flushall", -1, flush, needs_to_flush)),

      scoped("publish", 3, publish, needs_to_publish),
      scoped("spublish", 3, publish, needs_to_publish),
      scoped("pubsub", -2, pubsub, needs_to_list_channels),
      controls("subscribe", -2, Control::kSubscribe, {}, needs_to_subscribe),
      controls("psubscribe", -2, Control::kSubscribe, {}, needs_to_subscribe),
      controls("ssubscribe", -2, Control::kSubscribe, {}, needs_to_subscribe),
      controls("sunsubscribe", -1, Control::kUnsubscribe),
      controls("unsubscribe", -1, Control::kUnsubscribe),
      controls("punsubscribe", -1, Control::kUnsubscribe),

      with(&Command::serves_at_start, scoped("info", -1, info, needs_to_inform)),
      after_commit(not_for_scripts(
          with(&Command::serves_at_start, scoped("config", -2, config, needs_to_configure)))),
      not_for_scripts(scoped("sentinel", -2, sentinel, nullptr)),
      not_for_scripts(with(&Command::serves_at_start, scoped("role", 1, role, nullptr))),
      local("wait", 3, wait),
      after_commit(
          with(&Command::serves_at_start, scoped("slowlog", -2, slowlog, needs_for_slowlog))),
      not_for_scripts(local("latency", -2, latency)),
      not_for_scripts(local("module", -2, module)),

      not_for_scripts(setting("hello", -1, hello)),
      not_for_scripts(setting("auth", -2, auth)),
      with(&Command::is_independent, local("ping", -1, ping)),
      with(&Command::is_independent, local("echo", 2, echo)),
      with(&Command::is_independent, setting("select", 2, select)),
      not_for_scripts(setting("client", -2, client)),
      after_commit(not_for_scripts(scoped("client|list", -2, client_list, needs_to_list_clients))),
      after_commit(not_for_scripts(scoped("client|kill", -3, client_kill, needs_to_list_clients))),
      local("command", -1, command),
      local("time", 1, time),
      not_for_scripts(local("cluster", -2, cluster)),

      controls("multi", 1, Control::kMulti),
      controls("exec", 1, Control::kExec),
      controls("discard", 1, Control::kDiscard),
      controls("watch", -2, Control::kWatch, kAll),
      controls("unwatch", 1, Control::kUnwatch),
      controls("quit", -1, Control::kQuit),
      controls("reset", 1, Control::kReset),
  };
}

std::vector<Command> all_commands(const Clock& clock) {
  const auto now = [&clock] { return clock.wall().nanos() / 1'000'000; };
  std::vector<Command> all;
  for (const std::vector<Command>& rows : {key_commands(clock), collection_commands(),
                                           streams::stream_commands(now), server_commands()})
    all.insert(all.end(), rows.begin(), rows.end());
  return all;
}

}  // namespace

Commands::Commands(const Clock& clock) : Commands(all_commands(clock)) {}

Commands::Commands(std::vector<Command> rows) : rows_(std::move(rows)) {
  for (const Command& row : rows_) by_name_.emplace(row.name, &row);
}

const Command* Commands::find(Args args) const {
  if (args.size() < 2 || !is_keyword(args[0], "client")) return find(args[0]);
  if (is_keyword(args[1], "list")) return find("client|list");
  return find(is_keyword(args[1], "kill") ? "client|kill" : args[0]);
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
        !count || *count < 0 || *count > static_cast<int64_t>(args.size() - first) / keys.step;
    return is_wrong ? first : first + static_cast<size_t>(*count * keys.step);
  }
  return keys.last < 0 ? args.size() + 1 - static_cast<size_t>(-keys.last)
                       : std::min(static_cast<size_t>(keys.last) + 1, args.size());
}

void each_right(const Command& command, Args args, const NeedRight& need) {
  if (command.needs) return command.needs(args, need);
  bool writes = command.writes;
  each_key(command, args, [&](std::string_view key) {
    need(writes ? access::Right::kWrite : access::Right::kRead, key, false);
    writes = writes && !command.keys.has_destination;
  });
}

std::string refuse_key(std::string_view key) {
  if (key.empty()) return "ERR key is empty: it must have 1 byte at least";
  if (key.size() > partition::kKeyBytesMax)
    return "ERR key is too long: " + std::to_string(key.size()) + " bytes, at most " +
           std::to_string(partition::kKeyBytesMax);
  if (key.starts_with(partition::kReservedPrefix))
    return "ERR keys that begin with __kahuna: are reserved";
  return "";
}

std::string refuse_keys(const Command& command, Args args) {
  std::string refusal;
  size_t keys = 0;
  each_key(command, args, [&](std::string_view key) {
    ++keys;
    if (refusal.empty()) refusal = refuse_key(key);
  });
  if (keys <= kKeysMax) return refusal;
  return "ERR too many keys: " + std::to_string(keys) + ", at most " + std::to_string(kKeysMax);
}

Reply other_subcommand(Args args, std::initializer_list<std::string_view> forms) {
  std::string name(args[0]);
  std::ranges::transform(name, name.begin(), [](char c) { return static_cast<char>(c & ~0x20); });
  const std::string verb = lower_case(args[1]);
  std::vector<Reply> lines{Reply::simple(name + " <subcommand> [<arg> ...]. Subcommands are:")};
  for (const std::string_view form : forms) {
    if (is_keyword(form.substr(0, form.find(' ')), verb))
      return wrong_arity(lower_case(name) + "|" + verb);
    lines.push_back(Reply::simple(std::string(form)));
  }
  lines.push_back(Reply::simple("HELP"));
  if (verb == "help") return Reply::list(std::move(lines));
  return Reply::error("ERR unknown subcommand '" + printable(args[1]) + "'. Try " + name +
                      " HELP.");
}

Reply wrong_arity(std::string_view command) {
  return Reply::error("ERR wrong number of arguments for '" + std::string(command) + "' command");
}
Reply syntax_error() {
  return Reply::error("ERR syntax error");
}
Reply still_starting() {
  return Reply::error("LOADING this node is still starting; try again in a moment");
}

Reply not_an_integer() {
  return Reply::error("ERR value is not an integer or out of range");
}

}  // namespace kahuna::gateway::redis
