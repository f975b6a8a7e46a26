// Converts between replies and Lua values, as Redis does under the protocol of redis.setresp().
#pragma once

#include <lua.h>

#include <string>
#include <string_view>

#include "kahuna/gateway/redis/protocol/reply.h"

namespace kahuna::gateway::redis::lua {

void push_reply(lua_State* vm, const Reply& reply);
// Pops the value at the top. The reply's memory counts until the run ends.
Reply pop_reply(lua_State* vm);

// Pushes {[name] = text}.
void push_tagged(lua_State* vm, const char* name, std::string_view text);
// The shortest text that reads back as `number`. Integers have no exponent.
std::string number_text(double number);
// The text of an error or a status: up to the first zero byte, with blanks for line ends.
std::string one_line(std::string_view text);

}  // namespace kahuna::gateway::redis::lua
