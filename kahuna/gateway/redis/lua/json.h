// cjson.encode() and cjson.decode().
#pragma once

#include <lua.h>

namespace kahuna::gateway::redis::lua {

// A table whose metatable has this field is encoded as an array, even when it is empty.
inline constexpr const char* kJsonArrayField = "__is_cjson_array";

int json_encode(lua_State* vm);
int json_decode(lua_State* vm);

}  // namespace kahuna::gateway::redis::lua
