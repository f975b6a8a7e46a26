// What the libraries of a script share: metered functions, read-only tables, and metered access to
// values. An `index` is a positive index of the stack.
#pragma once

#include <lauxlib.h>
#include <lua.h>

#include <cstdint>
#include <span>
#include <string_view>

namespace kahuna::gateway::redis::lua {

// Every call spends `steps`, and the steps for its arguments and for a returned string.
struct Function {
  const char* name;
  lua_CFunction body;
  uint32_t steps = 6;
  bool takes_text = false;  // its first argument is never read as a number
};

// A function of Lua's own libraries. `library` is "_G", "string", "table" or "math".
lua_CFunction stock(const char* library, const char* name);
// `functions` outlives the state.
void set_functions(lua_State* vm, std::span<const Function> functions);

// Each pushes the table of one library. open_base() adds to the table at the top instead.
void open_base(lua_State* vm);
void open_string(lua_State* vm);
void open_table(lua_State* vm);
void open_math(lua_State* vm);
void open_bit(lua_State* vm);
void open_struct(lua_State* vm);
void open_json(lua_State* vm);
void open_msgpack(lua_State* vm);
void open_redis(lua_State* vm);

// Keys in the registry.
enum RegistryKey : uint8_t { kGlobalsKey = 1, kScriptKey, kHiddenMetatableKey };
// Sets the globals of a new state.
void open_sandbox(lua_State* vm);
// Replaces the table at the top by an empty table that reads from it and refuses assignments.
void make_read_only(lua_State* vm);
// Raises an error unless the argument is a table that the script may change.
void check_writable(lua_State* vm, int index);
// Raises an error unless the argument is a table. Replaces a read-only table by its contents, which
// the caller must not return to the script.
void check_readable(lua_State* vm, int index);

// Raises `message` with the script's position in front.
[[noreturn]] void raise_error(lua_State* vm, std::string_view message);
// The value is a string, or a number, which becomes a string. Lua ends the text with a zero byte.
std::string_view text_at(lua_State* vm, int index);
std::string_view check_text(lua_State* vm, int index);
void push_text(lua_State* vm, std::string_view text);
// As lua_rawgeti(), lua_rawseti(), lua_objlen() and lua_next().
void push_item(lua_State* vm, int index, int item);
void set_item(lua_State* vm, int index, int item);
int length_of(lua_State* vm, int index);
bool push_next(lua_State* vm, int index);
// Pushes the field without metamethods, and returns its type.
int push_field(lua_State* vm, int index, std::string_view name);
// Pushes what tostring() returns.
void push_description(lua_State* vm, int index);
// Rounds towards zero. Out of range, it returns the minimum on every processor, as x86-64 does.
int64_t to_int64(double number);

// Compiles source text, never bytecode. Pushes the function, or a message and returns false.
bool load_text(lua_State* vm, std::string_view text, const char* name);

}  // namespace kahuna::gateway::redis::lua
