// The API of Lua CJSON. Each of its setting functions changes the settings that it is given, and
// returns them all.
#include <climits>

#include "kahuna/gateway/redis/lua/json.h"
#include "kahuna/gateway/redis/lua/library.h"
#include "kahuna/gateway/redis/lua/run.h"

namespace kahuna::gateway::redis::lua {
namespace {

JsonSettings& take_settings(lua_State* vm, int count) {
  luaL_argcheck(vm, lua_gettop(vm) <= count, count + 1, "found too many arguments");
  lua_settop(vm, count);
  return Run::of(vm).settings.json;
}

void exchange_integer(lua_State* vm, int index, int& setting, int least, int most) {
  if (!lua_isnil(vm, index)) {
    const int value = luaL_checkint(vm, index);
    if (value < least || value > most)
      luaL_argerror(vm, 1, lua_pushfstring(vm, "expected integer between %d and %d", least, most));
    setting = value;
  }
  lua_pushinteger(vm, setting);
}

void exchange_switch(lua_State* vm, int& setting, bool allows_null) {
  const char* const options[] = {"off", "on", allows_null ? "null" : nullptr, nullptr};
  if (lua_isboolean(vm, 1))
    setting = lua_toboolean(vm, 1);
  else if (!lua_isnil(vm, 1))
    setting = luaL_checkoption(vm, 1, nullptr, options);
  if (setting == 2)
    lua_pushliteral(vm, "null");
  else
    lua_pushboolean(vm, setting);
}

template <int JsonSettings::* kSetting, int kMost = INT_MAX>
int json_integer(lua_State* vm) {
  exchange_integer(vm, 1, take_settings(vm, 1).*kSetting, 1, kMost);
  return 1;
}

template <int JsonSettings::* kSetting, bool kAllowsNull = false>
int json_switch(lua_State* vm) {
  exchange_switch(vm, take_settings(vm, 1).*kSetting, kAllowsNull);
  return 1;
}

int json_sparse_array(lua_State* vm) {
  JsonSettings& settings = take_settings(vm, 3);
  exchange_switch(vm, settings.sparse_converts, /*allows_null=*/false);
  exchange_integer(vm, 2, settings.sparse_ratio, 0, INT_MAX);
  exchange_integer(vm, 3, settings.sparse_safe, 0, INT_MAX);
  return 3;
}

}  // namespace

void open_json(lua_State* vm) {
  static constexpr Function kFunctions[] = {
      {"decode", json_decode, 30},
      {"decode_array_with_array_mt", json_switch<&JsonSettings::marks_arrays>},
      {"decode_invalid_numbers", json_switch<&JsonSettings::decodes_invalid_numbers>},
      {"decode_max_depth", json_integer<&JsonSettings::decode_depth_max>},
      {"encode", json_encode, 20},
      {"encode_invalid_numbers", json_switch<&JsonSettings::encodes_invalid_numbers, true>},
      {"encode_keep_buffer", json_switch<&JsonSettings::keeps_buffer>},
      {"encode_max_depth", json_integer<&JsonSettings::encode_depth_max>},
      {"encode_number_precision", json_integer<&JsonSettings::precision, 14>},
      {"encode_sparse_array", json_sparse_array},
  };
  lua_createtable(vm, 0, std::size(kFunctions) + 3);
  set_functions(vm, kFunctions);
  lua_pushlightuserdata(vm, nullptr);
  lua_setfield(vm, -2, "null");
  lua_pushliteral(vm, "cjson");
  lua_setfield(vm, -2, "_NAME");
  lua_pushliteral(vm, "2.1.0");
  lua_setfield(vm, -2, "_VERSION");
}

}  // namespace kahuna::gateway::redis::lua
