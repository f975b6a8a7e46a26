// The globals of a script, and read-only tables.
//
// Read-only tables only make a script fail as it does in Redis. The isolation of runs (LUA1) does
// not rest on them, since every run begins with a fresh image of the heap.
#include "kahuna/gateway/redis/lua/library.h"

namespace kahuna::gateway::redis::lua {
namespace {

constexpr const char* kReadOnlyMessage = "Attempt to modify a readonly table";

int refuse_assignment(lua_State* vm) {
  raise_error(vm, kReadOnlyMessage);
}

int refuse_global(lua_State* vm) {
  if (!lua_isstring(vm, 2)) raise_error(vm, "the name of a global must be a string or a number");
  return luaL_error(vm, "Script attempted to access nonexistent global variable '%s'",
                    lua_tostring(vm, 2));
}

// The metatable of a read-only table has itself, as a light userdata, as its first item. A script
// cannot make such a value.
bool push_contents(lua_State* vm, int index) {
  if (!lua_getmetatable(vm, index)) return false;
  lua_rawgeti(vm, -1, 1);
  const bool is_read_only = lua_touserdata(vm, -1) != nullptr;
  lua_pop(vm, 1);
  if (is_read_only) {
    lua_getfield(vm, -1, "__index");
    lua_insert(vm, -2);
  }
  lua_pop(vm, 1);
  return is_read_only;
}

void open_nothing(lua_State* vm) {
  lua_newtable(vm);
}

// Makes getmetatable() return an empty read-only table in place of the metatable of read-only tables.
void hide_metatables(lua_State* vm) {
  lua_newtable(vm);
  make_read_only(vm);
  lua_getmetatable(vm, -1);
  lua_pushvalue(vm, -2);
  lua_setfield(vm, -2, "__metatable");
  lua_pop(vm, 1);
  lua_rawseti(vm, LUA_REGISTRYINDEX, kHiddenMetatableKey);
}

void set_string_metatable(lua_State* vm, int globals) {
  lua_pushliteral(vm, "");
  lua_createtable(vm, 0, 2);
  lua_getfield(vm, globals, "string");
  push_contents(vm, lua_gettop(vm));
  lua_setfield(vm, -3, "__index");
  lua_createtable(vm, 0, 1);
  lua_insert(vm, -2);
  lua_setfield(vm, -2, "__index");
  make_read_only(vm);
  lua_setfield(vm, -2, "__metatable");
  lua_setmetatable(vm, -2);
  lua_pop(vm, 1);
}

}  // namespace

void make_read_only(lua_State* vm) {
  lua_newtable(vm);
  lua_createtable(vm, 1, 3);
  lua_pushlightuserdata(vm, const_cast<void*>(lua_topointer(vm, -1)));
  lua_rawseti(vm, -2, 1);
  lua_pushvalue(vm, -3);
  lua_setfield(vm, -2, "__index");
  lua_pushcfunction(vm, refuse_assignment);
  lua_setfield(vm, -2, "__newindex");
  lua_rawgeti(vm, LUA_REGISTRYINDEX, kHiddenMetatableKey);
  lua_setfield(vm, -2, "__metatable");
  lua_setmetatable(vm, -2);
  lua_replace(vm, -2);
}

void check_writable(lua_State* vm, int index) {
  luaL_checktype(vm, index, LUA_TTABLE);
  if (!push_contents(vm, index)) return;
  lua_pushstring(vm, kReadOnlyMessage);
  lua_error(vm);
}

void check_readable(lua_State* vm, int index) {
  luaL_checktype(vm, index, LUA_TTABLE);
  if (push_contents(vm, index)) lua_replace(vm, index);
}

void open_sandbox(lua_State* vm) {
  static constexpr struct {
    const char* name;
    void (*open)(lua_State*);
  } kLibraries[] = {{"string", open_string}, {"table", open_table},      {"math", open_math},
                    {"bit", open_bit},       {"struct", open_struct},    {"cjson", open_json},
                    {"redis", open_redis},   {"cmsgpack", open_msgpack}, {"os", open_nothing}};
  hide_metatables(vm);
  lua_createtable(vm, 0, 64);
  const int globals = lua_gettop(vm);
  open_base(vm);
  for (const auto& library : kLibraries) {
    library.open(vm);
    make_read_only(vm);
    lua_setfield(vm, globals, library.name);
  }
  set_string_metatable(vm, globals);

  lua_pushvalue(vm, globals);
  make_read_only(vm);
  lua_pushvalue(vm, -1);
  lua_setfield(vm, globals, "_G");
  lua_replace(vm, LUA_GLOBALSINDEX);

  lua_createtable(vm, 0, 1);
  lua_pushcfunction(vm, refuse_global);
  lua_setfield(vm, -2, "__index");
  lua_setmetatable(vm, globals);
  lua_rawseti(vm, LUA_REGISTRYINDEX, kGlobalsKey);
}

}  // namespace kahuna::gateway::redis::lua
