#include "kahuna/gateway/redis/lua/library.h"

#include <lualib.h>

#include <algorithm>
#include <cctype>
#include <cstdio>
#include <memory>
#include <string>
#include <utility>

#include "kahuna/gateway/redis/lua/cost.h"
#include "kahuna/gateway/redis/lua/run.h"
#include "runtime/check.h"

namespace kahuna::gateway::redis::lua {
namespace {

int call_metered(lua_State* vm) {
  const auto& function = *static_cast<const Function*>(lua_touserdata(vm, lua_upvalueindex(1)));
  Run& run = Run::of(vm);
  run.spend(function.steps + argument_steps(vm, function.takes_text ? 2 : 1));
  const int results = function.body(vm);
  const bool made_text = function.takes_text && results == 1 && lua_type(vm, -1) == LUA_TSTRING;
  run.spend(made_text ? run.string_steps() + lua_objlen(vm, -1) / 4 : results);
  return results;
}

size_t count_branch_words(std::string_view text) {
  size_t count = 0;
  for (size_t at = 0; at < text.size(); ++at) {
    const size_t begin = at;
    while (at < text.size() && (std::isalnum(static_cast<uint8_t>(text[at])) || text[at] == '_'))
      ++at;
    const std::string_view word = text.substr(begin, at - begin);
    count += word == "and" || word == "or" || word == "elseif" || word == "break";
  }
  return count;
}

struct Source {
  std::string_view rest;
  uint64_t steps_per_piece;
};
constexpr size_t kSourcePieceBytes = 64;

const char* read_source(lua_State* vm, void* data, size_t* size) {
  auto& source = *static_cast<Source*>(data);
  Run::of(vm).spend(source.steps_per_piece);
  const std::string_view piece = source.rest.substr(0, kSourcePieceBytes);
  source.rest.remove_prefix(piece.size());
  *size = piece.size();
  return piece.data();
}

}  // namespace

lua_CFunction stock(const char* library, const char* name) {
  const std::unique_ptr<lua_State, void (*)(lua_State*)> owner(luaL_newstate(), lua_close);
  lua_State* const vm = owner.get();
  CHECK(vm != nullptr);
  for (const lua_CFunction open : {luaopen_base, luaopen_string, luaopen_table, luaopen_math}) {
    lua_pushcfunction(vm, open);
    lua_call(vm, 0, 0);
  }
  lua_getglobal(vm, library);
  lua_getfield(vm, -1, name);
  const lua_CFunction function = lua_tocfunction(vm, -1);
  CHECK(function != nullptr);
  return function;
}

void set_functions(lua_State* vm, std::span<const Function> functions) {
  for (const Function& function : functions) {
    lua_pushlightuserdata(vm, const_cast<Function*>(&function));
    lua_pushcclosure(vm, call_metered, 1);
    lua_setfield(vm, -2, function.name);
  }
}

void raise_error(lua_State* vm, std::string_view message) {
  luaL_where(vm, 1);
  push_text(vm, message);
  lua_concat(vm, 2);
  lua_error(vm);
  std::unreachable();
}

std::string_view text_at(lua_State* vm, int index) {
  if (lua_type(vm, index) == LUA_TNUMBER) Run::of(vm).spend(kNumberTextSteps);
  size_t size = 0;
  const char* const text = lua_tolstring(vm, index, &size);
  return {text, size};
}

std::string_view check_text(lua_State* vm, int index) {
  if (!lua_isstring(vm, index)) luaL_typerror(vm, index, "string");
  return text_at(vm, index);
}

void push_text(lua_State* vm, std::string_view text) {
  Run& run = Run::of(vm);
  run.spend(4 + run.string_steps() + text.size() / kBytesPerStep);
  lua_pushlstring(vm, text.empty() ? "" : text.data(), text.size());
}

void push_item(lua_State* vm, int index, int item) {
  Run::of(vm).spend(item_steps(vm, index, item));
  lua_rawgeti(vm, index, item);
}

void set_item(lua_State* vm, int index, int item) {
  Run::of(vm).spend(item_steps(vm, index, item));
  lua_rawseti(vm, index, item);
}

int length_of(lua_State* vm, int index) {
  Run::of(vm).spend(length_steps(vm, index));
  return static_cast<int>(lua_objlen(vm, index));
}

bool push_next(lua_State* vm, int index) {
  Run::of(vm).spend(next_steps(vm, index));
  return lua_next(vm, index) != 0;
}

int push_field(lua_State* vm, int index, std::string_view name) {
  lua_pushlstring(vm, name.data(), name.size());
  Run::of(vm).spend(4 + lookup_steps(vm, index, lua_gettop(vm)));
  lua_rawget(vm, index);
  return lua_type(vm, -1);
}

void push_description(lua_State* vm, int index) {
  if (luaL_callmeta(vm, index, "__tostring")) return;
  switch (lua_type(vm, index)) {
    case LUA_TNUMBER:
    case LUA_TSTRING:
      lua_pushvalue(vm, index);
      text_at(vm, -1);
      break;
    case LUA_TBOOLEAN: push_text(vm, lua_toboolean(vm, index) ? "true" : "false"); break;
    case LUA_TNIL: push_text(vm, "nil"); break;
    case LUA_TLIGHTUSERDATA: push_text(vm, "userdata: (nil)"); break;  // cjson.null
    default: {
      // The low 32 bits of an address are the same in every process (HEAP1).
      const auto offset =
          static_cast<uint32_t>(reinterpret_cast<uintptr_t>(lua_topointer(vm, index)));
      char text[32];
      std::snprintf(text, sizeof text, "%s: 0x%08x", luaL_typename(vm, index), offset);
      Run::of(vm).spend(kNumberTextSteps);
      push_text(vm, text);
    }
  }
}

int64_t to_int64(double number) {
  return number >= -0x1p63 && number < 0x1p63 ? static_cast<int64_t>(number) : INT64_MIN;
}

bool load_text(lua_State* vm, std::string_view text, const char* name) {
  Run& run = Run::of(vm);
  const auto refuse = [&](const std::string& message) {
    push_text(vm, message);
    return false;
  };
  if (text.starts_with(LUA_SIGNATURE[0])) return refuse("loading bytecode is not allowed");
  if (text.size() > kTextBytesMax)
    return refuse("the text is longer than " + std::to_string(kTextBytesMax) + " bytes");
  run.spend(text.size() / 2);
  const size_t words = count_branch_words(text);
  if (words > kBranchWordsMax) {
    return refuse("the text has more than " + std::to_string(kBranchWordsMax) +
                  " of the words 'and', 'or', 'elseif' and 'break'");
  }
  run.add_code(text.size());
  const size_t pieces = text.size() / kSourcePieceBytes + 1;
  Source source{.rest = text,
                .steps_per_piece = 4 * kSourcePieceBytes + words * words / 2 / pieces};
  // Lua's parser does not protect the name from the collector (CVE-2025-49844). The stack does.
  push_text(vm, name);
  const int status = lua_load(vm, read_source, &source, name);
  if (status != 0) run.spend_error();
  lua_remove(vm, -2);
  return status == 0;
}

}  // namespace kahuna::gateway::redis::lua
