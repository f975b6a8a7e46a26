// The API of LuaBitOp: operations on 32 bits, whose results are signed.
#include <algorithm>
#include <bit>
#include <cstdlib>
#include <functional>

#include "kahuna/gateway/redis/lua/library.h"
#include "runtime/bytes.h"

namespace kahuna::gateway::redis::lua {
namespace {

// The addition rounds to an integer, and leaves that modulo 2^32 in the low bits.
uint32_t check_bits(lua_State* vm, int index) {
  return static_cast<uint32_t>(std::bit_cast<uint64_t>(luaL_checknumber(vm, index) + 0x1.8p52));
}

int return_bits(lua_State* vm, uint32_t bits) {
  lua_pushnumber(vm, static_cast<int32_t>(bits));
  return 1;
}

template <class Operation>
int bit_fold(lua_State* vm) {
  uint32_t bits = check_bits(vm, 1);
  for (int index = lua_gettop(vm); index > 1; --index)
    bits = Operation()(bits, check_bits(vm, index));
  return return_bits(vm, bits);
}

template <uint32_t (*kShift)(uint32_t, int)>
int bit_shift(lua_State* vm) {
  const uint32_t bits = check_bits(vm, 1);
  return return_bits(vm, kShift(bits, static_cast<int>(check_bits(vm, 2) % 32)));
}

uint32_t shift_left(uint32_t bits, int by) {
  return bits << by;
}
uint32_t shift_right(uint32_t bits, int by) {
  return bits >> by;
}
uint32_t shift_signed(uint32_t bits, int by) {
  return static_cast<int32_t>(bits) >> by;
}
uint32_t rotate_left(uint32_t bits, int by) {
  return std::rotl(bits, by);
}
uint32_t rotate_right(uint32_t bits, int by) {
  return std::rotr(bits, by);
}

int bit_tobit(lua_State* vm) {
  return return_bits(vm, check_bits(vm, 1));
}
int bit_bnot(lua_State* vm) {
  return return_bits(vm, ~check_bits(vm, 1));
}
int bit_bswap(lua_State* vm) {
  return return_bits(vm, std::byteswap(check_bits(vm, 1)));
}

// A negative number of digits asks for upper case.
int bit_tohex(lua_State* vm) {
  uint32_t bits = check_bits(vm, 1);
  const int64_t wanted = lua_isnone(vm, 2) ? 8 : static_cast<int32_t>(check_bits(vm, 2));
  push_text(vm, hex_digits(bits, std::min<size_t>(std::abs(wanted), 8), wanted < 0 ? 'A' : 'a'));
  return 1;
}

}  // namespace

void open_bit(lua_State* vm) {
  static constexpr Function kFunctions[] = {
      {"arshift", bit_shift<shift_signed>},
      {"band", bit_fold<std::bit_and<>>},
      {"bnot", bit_bnot},
      {"bor", bit_fold<std::bit_or<>>},
      {"bswap", bit_bswap},
      {"bxor", bit_fold<std::bit_xor<>>},
      {"lshift", bit_shift<shift_left>},
      {"rol", bit_shift<rotate_left>},
      {"ror", bit_shift<rotate_right>},
      {"rshift", bit_shift<shift_right>},
      {"tobit", bit_tobit},
      {"tohex", bit_tohex},
  };
  lua_createtable(vm, 0, std::size(kFunctions));
  set_functions(vm, kFunctions);
}

}  // namespace kahuna::gateway::redis::lua
