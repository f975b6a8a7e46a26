// The struct library of Redis: packs values into binary strings, for a little-endian LP64 machine.
#include <algorithm>
#include <bit>
#include <climits>
#include <optional>

#include "kahuna/gateway/redis/lua/library.h"
#include "kahuna/gateway/redis/lua/run.h"

namespace kahuna::gateway::redis::lua {
namespace {

constexpr size_t kIntegerBytesMax = 32;

struct Field {
  char letter;
  size_t size;         // 0 for 's', and for "c0"
  size_t padding = 0;  // before the field
  bool is_big_endian = false;
};

// Reads the format in argument 1.
class Format {
 public:
  explicit Format(lua_State* vm) : vm_(vm), next_(luaL_checkstring(vm, 1)) {}

  // The next field, if the previous one has ended at `offset`.
  std::optional<Field> next(size_t offset) {
    while (*next_ != '\0') {
      Run::of(vm_).spend(4);
      const char letter = *next_++;
      const std::optional<size_t> size = take_size(letter);
      if (!size) {
        take_option(letter);
        continue;
      }
      const size_t mask = *size == 0 || letter == 'c' ? 0 : std::min(*size, alignment_) - 1;
      return Field{letter, *size, (mask + 1 - (offset & mask)) & mask, is_big_endian_};
    }
    return std::nullopt;
  }

 private:
  size_t take_number(size_t otherwise) {
    if (*next_ < '0' || *next_ > '9') return otherwise;
    size_t number = 0;
    while (*next_ >= '0' && *next_ <= '9') {
      Run::of(vm_).spend(1);
      number = number * 10 + (*next_++ - '0');
      if (number > INT_MAX) raise_error(vm_, "integral size overflow");
    }
    return number;
  }

  std::optional<size_t> take_size(char letter) {
    switch (letter) {
      case 's': return 0;
      case 'b':
      case 'B':
      case 'x': return 1;
      case 'h':
      case 'H': return 2;
      case 'f': return 4;
      case 'l':
      case 'L':
      case 'T':
      case 'd': return 8;
      case 'c': return take_number(1);
      case 'i':
      case 'I': {
        const size_t size = take_number(4);
        if (size > kIntegerBytesMax) {
          luaL_error(vm_, "integral size %d is larger than limit of %d", static_cast<int>(size),
                     static_cast<int>(kIntegerBytesMax));
        }
        return size;
      }
      default: return std::nullopt;
    }
  }

  void take_option(char letter) {
    if (letter == '<' || letter == '>') {
      is_big_endian_ = letter == '>';
    } else if (letter == '!') {
      alignment_ = take_number(8);
      if (!std::has_single_bit(alignment_))
        luaL_error(vm_, "alignment %d is not a power of 2", static_cast<int>(alignment_));
    } else if (letter != ' ') {
      luaL_argerror(vm_, 1, lua_pushfstring(vm_, "invalid format option '%c'", letter));
    }
  }

  lua_State* vm_;
  const char* next_;
  bool is_big_endian_ = false;
  size_t alignment_ = 1;
};

void pack_number(const Field& field, double number, Buffer& out) {
  uint64_t bits = to_int64(number);
  if (field.letter == 'f')
    bits = std::bit_cast<uint32_t>(static_cast<float>(number));
  else if (field.letter == 'd')
    bits = std::bit_cast<uint64_t>(number);
  else if (number >= 0x1p63)
    bits = number < 0x1p64 ? static_cast<uint64_t>(number) : 0;
  char bytes[kIntegerBytesMax];
  for (size_t at = 0; at < field.size; ++at, bits >>= 8)
    bytes[field.is_big_endian ? field.size - 1 - at : at] = static_cast<char>(bits);
  out.append({bytes, field.size});
}

double unpack_number(const Field& field, std::string_view bytes) {
  uint64_t bits = 0;
  for (size_t at = 0; at < field.size; ++at)
    bits = bits << 8 | static_cast<uint8_t>(bytes[field.is_big_endian ? at : field.size - 1 - at]);
  if (field.letter == 'f') return std::bit_cast<float>(static_cast<uint32_t>(bits));
  if (field.letter == 'd') return std::bit_cast<double>(bits);
  if (field.letter < 'a' || field.size == 0) return static_cast<double>(bits);
  const size_t unused = 64 - 8 * std::min<size_t>(field.size, 8);
  return static_cast<double>(static_cast<int64_t>(bits << unused) >> unused);
}

int struct_pack(lua_State* vm) {
  Format format(vm);
  Buffer out(vm);
  int index = 1;
  while (const std::optional<Field> field = format.next(out.text().size())) {
    for (size_t count = 0; count < field->padding; ++count) out.append('\0');
    if (field->letter == 'x') {
      out.append('\0');
    } else if (field->letter == 'c' || field->letter == 's') {
      const std::string_view text = check_text(vm, ++index);
      luaL_argcheck(vm, text.size() >= field->size, index + 1, "string too short");
      out.append(field->size == 0 ? text : text.substr(0, field->size));
      if (field->letter == 's') out.append('\0');
    } else {
      pack_number(*field, luaL_checknumber(vm, ++index), out);
    }
  }
  out.push();
  return 1;
}

// "c0" takes its size from the previous value, which is then not returned.
size_t take_previous_size(lua_State* vm, size_t size_max) {
  if (lua_gettop(vm) == 2 || !lua_isnumber(vm, -1))
    raise_error(vm, "format 'c0' needs a previous size");
  const auto size = static_cast<size_t>(to_int64(lua_tonumber(vm, -1)));
  luaL_argcheck(vm, size <= size_max, 2, "data string too short");
  lua_pop(vm, 1);
  return size;
}

int struct_unpack(lua_State* vm) {
  Format format(vm);
  const std::string_view data = check_text(vm, 2);
  const lua_Integer start = luaL_optinteger(vm, 3, 1);
  luaL_argcheck(vm, start > 0, 3, "offset must be 1 or greater");
  lua_settop(vm, 2);
  size_t offset = start - 1;
  while (const std::optional<Field> field = format.next(offset)) {
    offset += field->padding;
    luaL_argcheck(vm, offset + field->size <= data.size(), 2, "data string too short");
    luaL_checkstack(vm, 4, "too many results");
    const std::string_view rest = data.substr(offset);
    size_t size = field->size;
    if (field->letter == 's') {
      size = rest.find('\0');
      Run::of(vm).spend_bytes(std::min(size, rest.size()));
      if (size == std::string_view::npos) raise_error(vm, "unfinished string in data");
      push_text(vm, rest.substr(0, size++));
    } else if (field->letter == 'c') {
      if (size == 0) size = take_previous_size(vm, rest.size());
      push_text(vm, rest.substr(0, size));
    } else if (field->letter != 'x') {
      lua_pushnumber(vm, unpack_number(*field, rest));
    }
    offset += size;
  }
  lua_pushnumber(vm, static_cast<double>(offset) + 1);
  return lua_gettop(vm) - 2;
}

int struct_size(lua_State* vm) {
  Format format(vm);
  size_t size = 0;
  while (const std::optional<Field> field = format.next(size)) {
    luaL_argcheck(vm, field->letter != 's', 1, "option 's' has no fixed size");
    luaL_argcheck(vm, field->letter != 'c' || field->size > 0, 1, "option 'c0' has no fixed size");
    size += field->padding + field->size;
  }
  lua_pushnumber(vm, static_cast<double>(size));
  return 1;
}

}  // namespace

void open_struct(lua_State* vm) {
  static constexpr Function kFunctions[] = {
      {"pack", struct_pack}, {"size", struct_size}, {"unpack", struct_unpack}};
  lua_createtable(vm, 0, std::size(kFunctions));
  set_functions(vm, kFunctions);
}

}  // namespace kahuna::gateway::redis::lua
