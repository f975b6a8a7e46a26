// The table `redis` of a script.
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kahuna/gateway/redis/lua/conversion.h"
#include "kahuna/gateway/redis/lua/library.h"
#include "kahuna/gateway/redis/lua/run.h"
#include "kahuna/text/encoding.h"
#include "runtime/digest.h"

namespace kahuna::gateway::redis::lua {
namespace {

// A command counts as 2 microseconds, besides the bytes of its arguments and its reply.
constexpr uint32_t kCommandSteps = 400;

[[noreturn]] void raise_table(lua_State* vm, std::string_view text) {
  push_tagged(vm, "err", text);
  lua_error(vm);
  std::unreachable();
}

// Returns the text of an error if the arguments are no command. The views point into the stack.
std::optional<std::string_view> read_command(lua_State* vm, std::vector<std::string_view>& args) {
  const int count = lua_gettop(vm);
  if (count == 0) return "ERR Please specify at least one argument for this redis lib call";
  args.reserve(count);
  size_t bytes = 0;
  for (int index = 1; index <= count; ++index) {
    const int type = lua_type(vm, index);
    if (type == LUA_TNUMBER) {
      push_text(vm, number_text(lua_tonumber(vm, index)));
      lua_replace(vm, index);
    } else if (type != LUA_TSTRING) {
      return "ERR Lua redis lib command arguments must be strings or integers";
    }
    bytes += args.emplace_back(text_at(vm, index)).size();
  }
  // The host may copy every argument, and one long string can be passed thousands of times.
  if (bytes > kMemoryBytesMax) Run::of(vm).abort_for_memory();
  Run::of(vm).spend_bytes(bytes);
  return std::nullopt;
}

// Pushes the reply, and returns whether that is an error.
bool push_command_reply(lua_State* vm) {
  std::vector<std::string_view> args;
  if (const auto error = read_command(vm, args)) {
    push_tagged(vm, "err", *error);
    return true;
  }
  Run& run = Run::of(vm);
  Result<Reply> reply = run.with_host([&](Host& host) { return host.call(args); });
  if (!reply) run.abort(std::move(reply.error()));
  push_reply(vm, *reply);
  return reply->kind == Reply::Kind::kError;
}

int redis_call(lua_State* vm) {
  return push_command_reply(vm) ? lua_error(vm) : 1;
}

int redis_pcall(lua_State* vm) {
  push_command_reply(vm);
  return 1;
}

int redis_acl_check_cmd(lua_State* vm) {
  std::vector<std::string_view> args;
  if (const auto error = read_command(vm, args)) raise_table(vm, *error);
  const auto may = Run::of(vm).with_host([&](Host& host) { return host.may_call(args); });
  if (!may) raise_table(vm, "ERR Invalid command passed to redis.acl_check_cmd()");
  lua_pushboolean(vm, *may);
  return 1;
}

bool has_one_string(lua_State* vm) {
  return lua_gettop(vm) == 1 && lua_type(vm, 1) == LUA_TSTRING;
}

int return_wrong_arguments(lua_State* vm) {
  push_tagged(vm, "err", "ERR wrong number or type of arguments");
  return 1;
}

// The first word is the error's code. A text of one word gets the code ERR.
int redis_error_reply(lua_State* vm) {
  if (!has_one_string(vm)) return return_wrong_arguments(vm);
  Run::of(vm).spend(lua_objlen(vm, 1) / 4);
  std::string_view text = lua_tostring(vm, 1);
  if (text.starts_with('-')) text.remove_prefix(1);
  while (text.ends_with('\r') || text.ends_with('\n')) text.remove_suffix(1);
  push_text(vm, text.contains(' ') ? "" : "ERR ");
  push_text(vm, text);
  lua_concat(vm, 2);
  push_tagged(vm, "err", text_at(vm, -1));
  return 1;
}

int redis_status_reply(lua_State* vm) {
  if (!has_one_string(vm)) return return_wrong_arguments(vm);
  push_tagged(vm, "ok", text_at(vm, 1));
  return 1;
}

int redis_sha1hex(lua_State* vm) {
  if (lua_gettop(vm) != 1) raise_table(vm, "ERR wrong number of arguments");
  const std::string_view bytes = text_at(vm, 1);
  Run::of(vm).spend(bytes.size() / 3);
  push_text(vm, text::to_hex(sha1(bytes)));
  return 1;
}

int redis_log(lua_State* vm) {
  if (lua_gettop(vm) < 2) raise_table(vm, "ERR redis.log() requires two arguments or more.");
  if (!lua_isnumber(vm, 1)) raise_table(vm, "ERR First argument must be a number (log level).");
  const int64_t level = to_int64(lua_tonumber(vm, 1));
  if (level < 0 || level > 3) raise_table(vm, "ERR Invalid log level.");
  return 0;
}

int redis_setresp(lua_State* vm) {
  if (lua_gettop(vm) != 1) raise_table(vm, "ERR redis.setresp() requires one argument.");
  const int64_t protocol = to_int64(lua_tonumber(vm, 1));
  if (protocol != 2 && protocol != 3) raise_table(vm, "ERR RESP version must be 2 or 3.");
  Run::of(vm).settings.protocol = static_cast<int>(protocol);
  return 0;
}

// Every write is replicated, whatever the flags say.
int redis_set_repl(lua_State* vm) {
  if (lua_gettop(vm) != 1) raise_table(vm, "ERR redis.set_repl() requires one argument.");
  const int64_t flags = to_int64(lua_tonumber(vm, 1));
  if (flags < 0 || flags > 3) {
    raise_table(
        vm, "ERR Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.");
  }
  return 0;
}

template <bool kTruth>
int return_boolean(lua_State* vm) {
  lua_pushboolean(vm, kTruth);
  return 1;
}

int return_nothing(lua_State*) {
  return 0;
}

}  // namespace

void open_redis(lua_State* vm) {
  static constexpr Function kFunctions[] = {
      {"acl_check_cmd", redis_acl_check_cmd, kCommandSteps},
      {"breakpoint", return_boolean<false>},
      {"call", redis_call, kCommandSteps},
      {"debug", return_nothing},
      {"error_reply", redis_error_reply},
      {"log", redis_log},
      {"pcall", redis_pcall, kCommandSteps},
      {"replicate_commands", return_boolean<true>},
      {"set_repl", redis_set_repl},
      {"setresp", redis_setresp},
      {"sha1hex", redis_sha1hex, 150},
      {"status_reply", redis_status_reply},
  };
  static constexpr std::pair<const char*, int> kConstants[] = {
      {"LOG_DEBUG", 0},  {"LOG_VERBOSE", 1},
      {"LOG_NOTICE", 2}, {"LOG_WARNING", 3},
      {"REPL_NONE", 0},  {"REPL_AOF", 1},
      {"REPL_SLAVE", 2}, {"REPL_REPLICA", 2},
      {"REPL_ALL", 3},   {"REDIS_VERSION_NUM", 0x080400},
  };
  lua_createtable(vm, 0, std::size(kFunctions) + std::size(kConstants) + 1);
  set_functions(vm, kFunctions);
  for (const auto& [name, number] : kConstants) {
    lua_pushinteger(vm, number);
    lua_setfield(vm, -2, name);
  }
  lua_pushliteral(vm, "8.4.0");
  lua_setfield(vm, -2, "REDIS_VERSION");
}

}  // namespace kahuna::gateway::redis::lua
