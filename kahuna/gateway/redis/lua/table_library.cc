// Lua's table library, with steps for every item that it touches.
#include <algorithm>
#include <climits>

#include "kahuna/gateway/redis/lua/cost.h"
#include "kahuna/gateway/redis/lua/library.h"
#include "kahuna/gateway/redis/lua/run.h"

namespace kahuna::gateway::redis::lua {
namespace {

void move_item(lua_State* vm, int from, int to) {
  push_item(vm, 1, from);
  set_item(vm, 1, to);
}

int table_insert(lua_State* vm) {
  check_writable(vm, 1);
  const int count = lua_gettop(vm), length = length_of(vm, 1);
  if (count != 2 && count != 3) raise_error(vm, "wrong number of arguments to 'insert'");
  if (length == INT_MAX) raise_error(vm, "table overflow");
  const int position = count == 3 ? luaL_checkint(vm, 2) : length + 1;
  for (int item = length + 1; item > position; --item) move_item(vm, item - 1, item);
  set_item(vm, 1, position);
  return 0;
}

int table_remove(lua_State* vm) {
  check_writable(vm, 1);
  const int length = length_of(vm, 1), position = luaL_optint(vm, 2, length);
  if (position < 1 || position > length) return 0;
  push_item(vm, 1, position);
  for (int item = position; item < length; ++item) move_item(vm, item + 1, item);
  lua_pushnil(vm);
  set_item(vm, 1, length);
  return 1;
}

int table_concat(lua_State* vm) {
  const std::string_view separator = lua_isnoneornil(vm, 2) ? "" : check_text(vm, 2);
  luaL_checktype(vm, 1, LUA_TTABLE);
  const int first = luaL_optint(vm, 3, 1);
  const int last = lua_isnoneornil(vm, 4) ? length_of(vm, 1) : luaL_checkint(vm, 4);
  Buffer out(vm);
  for (int64_t item = first; item <= last; ++item) {
    push_item(vm, 1, static_cast<int>(item));
    if (!lua_isstring(vm, -1)) {
      luaL_error(vm, "invalid value (%s) at index %d in table for 'concat'", luaL_typename(vm, -1),
                 static_cast<int>(item));
    }
    out.append(text_at(vm, -1));
    if (item < last) out.append(separator);
    lua_pop(vm, 1);
  }
  out.push();
  return 1;
}

// The upvalue is the script's comparator, or nil.
int table_compare(lua_State* vm) {
  Run& run = Run::of(vm);
  run.spend(16);
  if (!lua_isnil(vm, lua_upvalueindex(1))) {
    lua_pushvalue(vm, lua_upvalueindex(1));
    lua_insert(vm, 1);
    lua_call(vm, 2, 1);
    return 1;
  }
  if (lua_type(vm, 1) == LUA_TSTRING && lua_type(vm, 2) == LUA_TSTRING)
    run.spend(comparison_steps(text_at(vm, 1), text_at(vm, 2)));
  lua_pushboolean(vm, lua_lessthan(vm, 1, 2));
  return 1;
}

// Lua's own sort keeps equal items in the order that scripts see in Redis.
int table_sort(lua_State* vm) {
  static const lua_CFunction kStock = stock("table", "sort");
  check_writable(vm, 1);
  if (!lua_isnoneornil(vm, 2)) luaL_checktype(vm, 2, LUA_TFUNCTION);
  lua_settop(vm, 2);
  Run::of(vm).spend(length_steps(vm, 1));
  lua_pushcclosure(vm, table_compare, 1);
  return kStock(vm);
}

int table_getn(lua_State* vm) {
  luaL_checktype(vm, 1, LUA_TTABLE);
  lua_pushinteger(vm, length_of(vm, 1));
  return 1;
}

int table_maxn(lua_State* vm) {
  luaL_checktype(vm, 1, LUA_TTABLE);
  double most = 0;
  for (lua_pushnil(vm); push_next(vm, 1); lua_pop(vm, 1)) {
    if (lua_type(vm, -2) == LUA_TNUMBER) most = std::max(most, lua_tonumber(vm, -2));
  }
  lua_pushnumber(vm, most);
  return 1;
}

// Calls argument 2 with the two values at the top. Leaves its result, and returns true, unless that is nil.
bool visit_entry(lua_State* vm) {
  lua_pushvalue(vm, 2);
  lua_pushvalue(vm, -3);
  lua_pushvalue(vm, -3);
  lua_call(vm, 2, 1);
  if (!lua_isnil(vm, -1)) return true;
  lua_pop(vm, 1);
  return false;
}

int table_foreach(lua_State* vm) {
  check_readable(vm, 1);
  luaL_checktype(vm, 2, LUA_TFUNCTION);
  for (lua_pushnil(vm); push_next(vm, 1); lua_pop(vm, 1)) {
    if (visit_entry(vm)) return 1;
  }
  return 0;
}

int table_foreachi(lua_State* vm) {
  luaL_checktype(vm, 1, LUA_TTABLE);
  luaL_checktype(vm, 2, LUA_TFUNCTION);
  for (int item = 0, length = length_of(vm, 1); item < length; ++item) {
    lua_pushinteger(vm, item + 1);
    push_item(vm, 1, item + 1);
    if (visit_entry(vm)) return 1;
    lua_pop(vm, 2);
  }
  return 0;
}

}  // namespace

void open_table(lua_State* vm) {
  static constexpr Function kFunctions[] = {
      {"concat", table_concat}, {"foreach", table_foreach}, {"foreachi", table_foreachi},
      {"getn", table_getn},     {"insert", table_insert},   {"maxn", table_maxn},
      {"remove", table_remove}, {"sort", table_sort},
  };
  lua_createtable(vm, 0, std::size(kFunctions));
  set_functions(vm, kFunctions);
}

}  // namespace kahuna::gateway::redis::lua
