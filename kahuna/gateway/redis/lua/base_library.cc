// Lua's basic functions, without those that reach files or finalizers.
#include <climits>

#include "kahuna/gateway/redis/lua/cost.h"
#include "kahuna/gateway/redis/lua/library.h"
#include "kahuna/gateway/redis/lua/run.h"

namespace kahuna::gateway::redis::lua {
namespace {

int base_tostring(lua_State* vm) {
  luaL_checkany(vm, 1);
  push_description(vm, 1);
  return 1;
}

int base_tonumber(lua_State* vm) {
  static const lua_CFunction kStock = stock("_G", "tonumber");
  if (lua_type(vm, 1) == LUA_TSTRING && !lua_isnoneornil(vm, 2))
    Run::of(vm).spend(lua_objlen(vm, 1));
  return kStock(vm);
}

int base_next(lua_State* vm) {
  check_readable(vm, 1);
  lua_settop(vm, 2);
  if (push_next(vm, 1)) return 2;
  lua_pushnil(vm);
  return 1;
}

int base_next_item(lua_State* vm) {
  luaL_checktype(vm, 1, LUA_TTABLE);
  Run::of(vm).spend(4 + argument_steps(vm, 2));
  const int item = luaL_checkint(vm, 2);
  if (item == INT_MAX) return 0;
  lua_pushinteger(vm, item + 1);
  push_item(vm, 1, item + 1);
  return lua_isnil(vm, -1) ? 0 : 2;
}

// The upvalues are the iterator and its first control value.
int base_begin_loop(lua_State* vm) {
  luaL_checktype(vm, 1, LUA_TTABLE);
  lua_pushvalue(vm, lua_upvalueindex(1));
  lua_pushvalue(vm, 1);
  lua_pushvalue(vm, lua_upvalueindex(2));
  return 3;
}

int base_rawget(lua_State* vm) {
  check_readable(vm, 1);
  luaL_checkany(vm, 2);
  lua_settop(vm, 2);
  Run::of(vm).spend(lookup_steps(vm, 1, 2));
  lua_rawget(vm, 1);
  return 1;
}

int base_rawset(lua_State* vm) {
  check_writable(vm, 1);
  luaL_checkany(vm, 2);
  luaL_checkany(vm, 3);
  lua_settop(vm, 3);
  Run::of(vm).spend(lookup_steps(vm, 1, 2));
  lua_rawset(vm, 1);
  return 1;
}

int base_setmetatable(lua_State* vm) {
  static const lua_CFunction kStock = stock("_G", "setmetatable");
  check_writable(vm, 1);
  return kStock(vm);
}

int base_unpack(lua_State* vm) {
  luaL_checktype(vm, 1, LUA_TTABLE);
  const int64_t first = luaL_optint(vm, 2, 1);
  const int64_t last = lua_isnoneornil(vm, 3) ? length_of(vm, 1) : luaL_checkint(vm, 3);
  if (first > last) return 0;
  const int64_t count = last - first + 1;
  if (count > LUAI_MAXCSTACK || !lua_checkstack(vm, static_cast<int>(count)))
    raise_error(vm, "too many results to unpack");
  for (int64_t item = first; item <= last; ++item) push_item(vm, 1, static_cast<int>(item));
  return static_cast<int>(count);
}

void spend_failed_call(lua_State* vm) {
  Run::of(vm).spend_error();
  if (lua_type(vm, -1) == LUA_TSTRING) Run::of(vm).spend_bytes(lua_objlen(vm, -1));
}

// As in Redis, the error of a command is returned as its text and not as a table.
int base_pcall(lua_State* vm) {
  luaL_checkany(vm, 1);
  const bool is_ok = lua_pcall(vm, lua_gettop(vm) - 1, LUA_MULTRET, 0) == 0;
  if (!is_ok) {
    spend_failed_call(vm);
    if (lua_istable(vm, 1)) {
      push_field(vm, 1, "err");
      lua_remove(vm, lua_isstring(vm, 2) ? 1 : 2);
    }
  }
  luaL_checkstack(vm, 1, "too many results");
  lua_pushboolean(vm, is_ok);
  lua_insert(vm, 1);
  return lua_gettop(vm);
}

int base_xpcall(lua_State* vm) {
  luaL_checkany(vm, 2);
  lua_settop(vm, 2);
  lua_insert(vm, 1);
  const bool is_ok = lua_pcall(vm, 0, LUA_MULTRET, 1) == 0;
  if (!is_ok) spend_failed_call(vm);
  luaL_checkstack(vm, 1, "too many results");
  lua_pushboolean(vm, is_ok);
  lua_replace(vm, 1);
  return lua_gettop(vm);
}

int return_loaded(lua_State* vm, std::string_view text, const char* name) {
  if (load_text(vm, text, name)) return 1;
  lua_pushnil(vm);
  lua_insert(vm, -2);
  return 2;
}

int base_loadstring(lua_State* vm) {
  const std::string_view text = check_text(vm, 1);
  return return_loaded(vm, text, luaL_optstring(vm, 2, lua_tostring(vm, 1)));
}

int base_load(lua_State* vm) {
  luaL_checktype(vm, 1, LUA_TFUNCTION);
  const char* const name = luaL_optstring(vm, 2, "=(load)");
  Buffer text(vm);
  while (text.text().size() <= kTextBytesMax) {
    lua_pushvalue(vm, 1);
    lua_call(vm, 0, 1);
    if (lua_isnil(vm, -1)) break;
    if (!lua_isstring(vm, -1)) raise_error(vm, "reader function must return a string");
    if (text_at(vm, -1).empty()) break;
    text.append(text_at(vm, -1));
    lua_pop(vm, 1);
  }
  return return_loaded(vm, text.text(), name);
}

// Works in small steps, so that the run can pause.
void finish_collection(lua_State* vm) {
  Run& run = Run::of(vm);
  run.spend_bytes(static_cast<size_t>(lua_gc(vm, LUA_GCCOUNT, 0)) << 10);
  while (lua_gc(vm, LUA_GCSTEP, 0) == 0) run.spend(400);
}

// The pace of the collector is fixed, since the cost of an allocation includes its work.
int base_collectgarbage(lua_State* vm) {
  static constexpr const char* kOptions[] = {"collect", "count",    "step",       "stop",
                                             "restart", "setpause", "setstepmul", nullptr};
  const std::string_view option = kOptions[luaL_checkoption(vm, 1, "collect", kOptions)];
  if (option == "count") {
    lua_pushnumber(vm, lua_gc(vm, LUA_GCCOUNT, 0) + lua_gc(vm, LUA_GCCOUNTB, 0) / 1024.0);
  } else if (option == "step") {
    finish_collection(vm);
    lua_pushboolean(vm, true);
  } else if (option == "collect") {
    finish_collection(vm);  // a cycle that has begun keeps what it has marked
    finish_collection(vm);
    lua_pushinteger(vm, 0);
  } else {
    lua_pushinteger(vm, option.starts_with("set") ? 200 : 0);
  }
  return 1;
}

}  // namespace

void open_base(lua_State* vm) {
  constexpr uint32_t kStackWalkSteps = 500;
  static const Function kFunctions[] = {
      {"assert", stock("_G", "assert")},
      {"collectgarbage", base_collectgarbage},
      {"error", stock("_G", "error")},
      {"gcinfo", stock("_G", "gcinfo")},
      {"getfenv", stock("_G", "getfenv"), kStackWalkSteps},
      {"getmetatable", stock("_G", "getmetatable")},
      {"load", base_load, 200},
      {"loadstring", base_loadstring, 200},
      {"next", base_next},
      {"pcall", base_pcall, 12},
      {"rawequal", stock("_G", "rawequal")},
      {"rawget", base_rawget},
      {"rawset", base_rawset},
      {"select", stock("_G", "select")},
      {"setfenv", stock("_G", "setfenv"), kStackWalkSteps},
      {"setmetatable", base_setmetatable, 12},
      {"tonumber", base_tonumber, 20},
      {"tostring", base_tostring},
      {.name = "type", .body = stock("_G", "type"), .takes_text = true},
      {"unpack", base_unpack},
      {"xpcall", base_xpcall, 12},
  };
  set_functions(vm, kFunctions);
  lua_pushcfunction(vm, base_next);
  lua_pushnil(vm);
  lua_pushcclosure(vm, base_begin_loop, 2);
  lua_setfield(vm, -2, "pairs");
  lua_pushcfunction(vm, base_next_item);
  lua_pushinteger(vm, 0);
  lua_pushcclosure(vm, base_begin_loop, 2);
  lua_setfield(vm, -2, "ipairs");
  lua_pushliteral(vm, LUA_VERSION);
  lua_setfield(vm, -2, "_VERSION");
}

}  // namespace kahuna::gateway::redis::lua
