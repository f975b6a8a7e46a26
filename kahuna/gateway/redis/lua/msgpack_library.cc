// The cmsgpack library of Redis: MessagePack without its binary and extension types.
#include <algorithm>
#include <bit>
#include <cmath>
#include <limits>

#include "kahuna/gateway/redis/lua/cost.h"
#include "kahuna/gateway/redis/lua/library.h"
#include "kahuna/gateway/redis/lua/run.h"

namespace kahuna::gateway::redis::lua {
namespace {

// A deeper table is packed as nil, which also ends a cycle.
constexpr int kPackedTablesMax = 16;

// First bytes. The wider forms of a type follow the one that is named here, each twice as wide.
enum MsgpackTag : uint8_t {
  kFixMap = 0x80,
  kFixArray = 0x90,
  kFixString = 0xa0,
  kNilTag = 0xc0,
  kFalseTag = 0xc2,
  kTrueTag = 0xc3,
  kFloat32 = 0xca,
  kFloat64 = 0xcb,
  kUnsigned8 = 0xcc,
  kSigned8 = 0xd0,
  kString8 = 0xd9,
  kArray16 = 0xdc,
  kMap16 = 0xde,
  kFixNegative = 0xe0,
};

class MsgpackWriter {
 public:
  explicit MsgpackWriter(lua_State* vm) : vm_(vm), out_(vm) {}

  // Packs and pops the value at the top, which is inside `depth` tables.
  void pack(int depth) {
    Run::of(vm_).spend(8);
    const int type = lua_type(vm_, -1);
    if (type == LUA_TSTRING)
      pack_string(text_at(vm_, -1));
    else if (type == LUA_TNUMBER)
      pack_number(lua_tonumber(vm_, -1));
    else if (type == LUA_TBOOLEAN)
      put(lua_toboolean(vm_, -1) ? kTrueTag : kFalseTag);
    else if (type == LUA_TTABLE && depth < kPackedTablesMax)
      pack_table(lua_gettop(vm_), depth + 1);
    else
      put(kNilTag);
    lua_pop(vm_, 1);
  }
  void push() const { out_.push(); }

 private:
  void put(uint64_t tag, uint64_t bits = 0, size_t width = 0) {
    out_.append(static_cast<char>(tag));
    while (width-- > 0) out_.append(static_cast<char>(bits >> (8 * width)));
  }

  // Uses the first form, from that of `width` bytes on, that holds `magnitude`.
  void put_narrowest(uint64_t tag, size_t width, uint64_t bits, uint64_t magnitude) {
    for (; width < 8 && magnitude >> (8 * width) != 0; width *= 2) ++tag;
    put(tag, bits, width);
  }

  void pack_string(std::string_view text) {
    const size_t size = text.size();
    size < 32 ? put(kFixString + size) : put_narrowest(kString8, 1, size, size);
    out_.append(text);
  }

  void pack_number(double number) {
    if (const int64_t whole = to_int64(number); static_cast<double>(whole) == number) {
      const auto bits = static_cast<uint64_t>(whole);
      if (whole >= -32 && whole < 128) return put(bits);
      return whole > 0 ? put_narrowest(kUnsigned8, 1, bits, bits)
                       : put_narrowest(kSigned8, 1, bits, ~bits << 1);
    }
    const bool is_in_range =
        std::isinf(number) || std::abs(number) <= std::numeric_limits<float>::max();
    if (is_in_range && static_cast<float>(number) == number)
      return put(kFloat32, std::bit_cast<uint32_t>(static_cast<float>(number)), 4);
    put(kFloat64, std::bit_cast<uint64_t>(number), 8);
  }

  // A table whose keys are 1 to n is an array.
  void pack_table(int table, int depth) {
    luaL_checkstack(vm_, 6, "the table nests too deeply");
    check_readable(vm_, table);
    int count = 0;
    double last = 0;
    for (lua_pushnil(vm_); push_next(vm_, table); lua_pop(vm_, 1), ++count) {
      const double key = lua_type(vm_, -2) == LUA_TNUMBER ? lua_tonumber(vm_, -2) : 0;
      last = key >= 1 && key == std::floor(key) ? std::max(last, key) : HUGE_VAL;
    }
    const bool is_array = last == count;
    if (count < 16)
      put((is_array ? kFixArray : kFixMap) + count);
    else
      put_narrowest(is_array ? kArray16 : kMap16, 2, count, count);
    if (is_array) {
      for (int item = 1; item <= count; ++item) {
        push_item(vm_, table, item);
        pack(depth);
      }
      return;
    }
    for (lua_pushnil(vm_); push_next(vm_, table);) {
      lua_pushvalue(vm_, -2);
      pack(depth);
      pack(depth);
    }
  }

  lua_State* vm_;
  Buffer out_;
};

class MsgpackReader {
 public:
  MsgpackReader(lua_State* vm, std::string_view bytes) : vm_(vm), rest_(bytes) {}

  size_t left() const { return rest_.size(); }

  // Pushes the next value. spend() also bounds the recursion.
  void unpack() {
    Run::of(vm_).spend(10);
    luaL_checkstack(vm_, 4,
                    "too many return values at once; use unpack_one or unpack_limit instead.");
    const auto tag = static_cast<uint8_t>(take_bits(1));
    const auto is_among = [tag](int first, int forms) {
      return tag >= first && tag < first + forms;
    };
    if (tag < kFixMap || tag >= kFixNegative) return push_signed(tag, 1);
    if (tag < kFixArray) return unpack_map(tag - kFixMap);
    if (tag < kFixString) return unpack_array(tag - kFixArray);
    if (tag < kNilTag) return push_text(vm_, take(tag - kFixString));
    if (tag == kNilTag) return lua_pushnil(vm_);
    if (is_among(kFalseTag, 2)) return lua_pushboolean(vm_, tag == kTrueTag);
    if (tag == kFloat32)
      return lua_pushnumber(vm_, std::bit_cast<float>(static_cast<uint32_t>(take_bits(4))));
    if (tag == kFloat64) return lua_pushnumber(vm_, std::bit_cast<double>(take_bits(8)));
    // Redis, too, reads an unsigned number from 2^63 on as a negative one.
    if (is_among(kUnsigned8, 4)) return push_signed(take_bits(1 << (tag - kUnsigned8)), 8);
    if (is_among(kSigned8, 4))
      return push_signed(take_bits(1 << (tag - kSigned8)), 1 << (tag - kSigned8));
    if (is_among(kString8, 3)) return push_text(vm_, take(take_bits(1 << (tag - kString8))));
    if (is_among(kArray16, 2)) return unpack_array(take_bits(2 << (tag - kArray16)));
    if (is_among(kMap16, 2)) return unpack_map(take_bits(2 << (tag - kMap16)));
    raise_error(vm_, "Bad data format in input.");
  }

 private:
  std::string_view take(size_t size) {
    if (size > rest_.size()) raise_error(vm_, "Missing bytes in input.");
    const std::string_view bytes = rest_.substr(0, size);
    rest_.remove_prefix(size);
    return bytes;
  }

  uint64_t take_bits(int width) {
    uint64_t bits = 0;
    for (const char byte : take(width)) bits = bits << 8 | static_cast<uint8_t>(byte);
    return bits;
  }

  void push_signed(uint64_t bits, int width) {
    const int unused = 64 - (8 * width);
    lua_pushnumber(vm_, static_cast<double>(static_cast<int64_t>(bits << unused) >> unused));
  }

  // The table grows as in Redis, since its layout decides the length of an array with nils.
  void unpack_array(uint64_t count) {
    lua_newtable(vm_);
    const int table = lua_gettop(vm_);
    for (uint64_t item = 1; item <= count; ++item) {
      unpack();
      set_item(vm_, table, static_cast<int>(item));
    }
  }

  void unpack_map(uint64_t count) {
    lua_newtable(vm_);
    const int table = lua_gettop(vm_);
    while (count-- > 0) {
      unpack();
      unpack();
      Run::of(vm_).spend(lookup_steps(vm_, table, table + 1));
      lua_rawset(vm_, table);
    }
  }

  lua_State* vm_;
  std::string_view rest_;
};

int msgpack_pack(lua_State* vm) {
  const int count = lua_gettop(vm);
  luaL_argcheck(vm, count > 0, 0, "MessagePack pack needs input.");
  MsgpackWriter writer(vm);
  for (int index = 1; index <= count; ++index) {
    lua_pushvalue(vm, index);
    writer.pack(0);
  }
  writer.push();
  return 1;
}

// Returns the next offset, or -1 at the end, and then the values. With two zeros it returns all
// values, and no offset.
int msgpack_unpack_from(lua_State* vm, int limit, int offset) {
  const std::string_view bytes = check_text(vm, 1);
  const auto size = static_cast<int>(bytes.size());
  if (offset < 0 || limit < 0)
    return luaL_error(vm, "Invalid request to unpack with offset of %d and limit of %d.", offset,
                      limit);
  if (offset > size)
    return luaL_error(vm, "Start offset %d greater than input length %d.", offset, size);
  lua_settop(vm, 1);
  const bool takes_all = limit == 0 && offset == 0;
  MsgpackReader reader(vm, bytes.substr(offset));
  while (reader.left() > 0 && (takes_all || limit-- > 0)) reader.unpack();
  if (!takes_all) {
    lua_pushinteger(vm, reader.left() == 0 ? -1 : size - static_cast<int>(reader.left()));
    lua_insert(vm, 2);
  }
  return lua_gettop(vm) - 1;
}

int msgpack_unpack(lua_State* vm) {
  return msgpack_unpack_from(vm, 0, 0);
}

int msgpack_unpack_one(lua_State* vm) {
  return msgpack_unpack_from(vm, 1, static_cast<int>(luaL_optinteger(vm, 2, 0)));
}

int msgpack_unpack_limit(lua_State* vm) {
  const auto limit = static_cast<int>(luaL_checkinteger(vm, 2));
  return msgpack_unpack_from(vm, limit, static_cast<int>(luaL_optinteger(vm, 3, 0)));
}

}  // namespace

void open_msgpack(lua_State* vm) {
  static constexpr Function kFunctions[] = {{"pack", msgpack_pack, 6, true},
                                            {"unpack", msgpack_unpack, 6, true},
                                            {"unpack_one", msgpack_unpack_one, 6, true},
                                            {"unpack_limit", msgpack_unpack_limit, 6, true}};
  lua_createtable(vm, 0, std::size(kFunctions));
  set_functions(vm, kFunctions);
}

}  // namespace kahuna::gateway::redis::lua
