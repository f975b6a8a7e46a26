// Lua's math library, with the random numbers of Redis: those of POSIX lrand48().
#include <cmath>
#include <numbers>
#include <vector>

#include "kahuna/gateway/redis/lua/library.h"
#include "kahuna/gateway/redis/lua/run.h"

namespace kahuna::gateway::redis::lua {
namespace {

int math_random(lua_State* vm) {
  uint64_t& state = Run::of(vm).settings.random;
  state = (state * 0x5deece66d + 0xb) & ((uint64_t{1} << 48) - 1);
  const double fraction = static_cast<double>((state >> 17) % INT32_MAX) / INT32_MAX;
  const int count = lua_gettop(vm);
  if (count > 2) raise_error(vm, "wrong number of arguments");
  if (count == 0) {
    lua_pushnumber(vm, fraction);
    return 1;
  }
  const double least = count == 2 ? luaL_checkint(vm, 1) : 1, most = luaL_checkint(vm, count);
  luaL_argcheck(vm, least <= most, count, "interval is empty");
  lua_pushnumber(vm, std::floor(fraction * (most - least + 1)) + least);
  return 1;
}

int math_randomseed(lua_State* vm) {
  const auto seed = static_cast<uint32_t>(to_int64(luaL_checknumber(vm, 1)));
  Run::of(vm).settings.seed_random(seed);
  return 0;
}

// fmod() takes time for each bit by which its first operand is larger.
int math_fmod(lua_State* vm) {
  const double dividend = luaL_checknumber(vm, 1), divisor = luaL_checknumber(vm, 2);
  if (!(std::abs(dividend) < 0x1p64 * std::abs(divisor))) Run::of(vm).spend(1000);
  lua_pushnumber(vm, std::fmod(dividend, divisor));
  return 1;
}

std::vector<Function> math_functions() {
  std::vector<Function> functions = {{"random", math_random},
                                     {"randomseed", math_randomseed},
                                     {"fmod", math_fmod, 20},
                                     {"mod", math_fmod, 20}};
  for (const char* name :
       {"abs", "acos",  "asin",  "atan",  "atan2", "ceil",  "cos", "cosh", "deg",
        "exp", "floor", "frexp", "ldexp", "log",   "log10", "max", "min",  "modf",
        "pow", "rad",   "sin",   "sinh",  "sqrt",  "tan",   "tanh"})
    functions.push_back({name, stock("math", name), 8});
  return functions;
}

}  // namespace

void open_math(lua_State* vm) {
  static const std::vector<Function> kFunctions = math_functions();
  lua_createtable(vm, 0, static_cast<int>(kFunctions.size()) + 2);
  set_functions(vm, kFunctions);
  lua_pushnumber(vm, std::numbers::pi);
  lua_setfield(vm, -2, "pi");
  lua_pushnumber(vm, HUGE_VAL);
  lua_setfield(vm, -2, "huge");
}

}  // namespace kahuna::gateway::redis::lua
