// Estimates the steps of operations inside Lua whose time depends on their operands.
//
// Lua's API hides these operands, so cost.cc reads the structures of Lua 5.1.5. It changes none.
// An `index` is a positive index of the stack.
#pragma once

#include <lua.h>

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace kahuna::gateway::redis::lua {

inline constexpr uint64_t kNumberTextSteps = 60;

// Whether the loaded library has the structures that cost.cc expects. Needs three free slots.
bool has_known_layout(lua_State* vm);

// In a count hook: the instruction that runs next. `string_steps` is the cost of interning a string.
uint64_t instruction_steps(lua_State* vm, uint64_t string_steps);
// In a C function: converting its arguments from `index` on to numbers.
uint64_t argument_steps(lua_State* vm, int index);
uint64_t comparison_steps(std::string_view a, std::string_view b);

// These four take a table at `index`.
uint64_t lookup_steps(lua_State* vm, int index, int key_index);
uint64_t item_steps(lua_State* vm, int index, int item);
uint64_t length_steps(lua_State* vm, int index);
// lua_next() with the key at the top of the stack, which skips the empty slots.
uint64_t next_steps(lua_State* vm, int index);

// If the allocated `block` holds a string: the number of strings in its hash bucket. Otherwise 0.
uint64_t bucket_length(lua_State* vm, const void* block, size_t size);

}  // namespace kahuna::gateway::redis::lua
