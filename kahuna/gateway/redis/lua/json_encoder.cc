#include <algorithm>
#include <charconv>
#include <cmath>
#include <optional>

#include "kahuna/gateway/redis/lua/json.h"
#include "kahuna/gateway/redis/lua/library.h"
#include "kahuna/gateway/redis/lua/run.h"
#include "runtime/bytes.h"

namespace kahuna::gateway::redis::lua {
namespace {

class JsonEncoder {
 public:
  explicit JsonEncoder(lua_State* vm)
      : vm_(vm), run_(Run::of(vm)), settings_(run_.settings.json), out_(vm) {}

  // Encodes and pops the value at the top, which is inside `depth` tables.
  void encode(int depth) {
    switch (lua_type(vm_, -1)) {
      case LUA_TSTRING: encode_string(text_at(vm_, -1)); break;
      case LUA_TNUMBER: encode_number(-1); break;
      case LUA_TBOOLEAN: out_.append(lua_toboolean(vm_, -1) ? "true" : "false"); break;
      case LUA_TTABLE: encode_table(lua_gettop(vm_), depth + 1); break;
      case LUA_TNIL:
      case LUA_TLIGHTUSERDATA: out_.append("null"); break;
      default: refuse(-1, "type not supported");
    }
    lua_pop(vm_, 1);
  }
  void push() const { out_.push(); }

 private:
  void refuse(int index, const char* reason) {
    luaL_error(vm_, "Cannot serialise %s: %s", luaL_typename(vm_, index), reason);
  }

  void encode_escape(uint8_t c) {
    constexpr std::string_view kNamed = "\"\\/\b\f\n\r\t", kNames = "\"\\/bfnrt";
    if (const size_t at = kNamed.find(static_cast<char>(c)); at != std::string_view::npos) {
      const char escape[] = {'\\', kNames[at]};
      out_.append({escape, sizeof escape});
    } else {
      out_.append("\\u" + hex_digits(c, 4));
    }
  }

  void encode_string(std::string_view text) {
    constexpr size_t kPieceBytes = 4096;
    const auto is_plain = [](uint8_t c) {
      return c >= ' ' && c != '"' && c != '\\' && c != '/' && c != 0x7f;
    };
    out_.append('"');
    while (!text.empty()) {
      const std::string_view piece = text.substr(0, kPieceBytes);
      const size_t plain = std::ranges::find_if_not(piece, is_plain) - piece.begin();
      run_.spend(2 + plain / 4);
      out_.append(piece.substr(0, plain));
      if (plain < piece.size()) encode_escape(piece[plain]);
      text.remove_prefix(std::min(plain + 1, piece.size()));
    }
    out_.append('"');
  }

  [[gnu::noinline]] void encode_number(int index) {
    const double number = lua_tonumber(vm_, index);
    if (!std::isfinite(number)) {
      if (settings_.encodes_invalid_numbers == 0) refuse(index, "must not be NaN or Inf");
      if (settings_.encodes_invalid_numbers == 2) return out_.append("null");
      if (std::isnan(number)) return out_.append("nan");
    }
    char text[32];
    run_.spend(20);
    const auto written = std::to_chars(text, text + sizeof text, number, std::chars_format::general,
                                       settings_.precision);
    out_.append({text, written.ptr});
  }

  // None: the table is an object.
  std::optional<int> array_length(int table) {
    if (luaL_getmetafield(vm_, table, kJsonArrayField)) {
      const bool is_marked = lua_toboolean(vm_, -1);
      lua_pop(vm_, 1);
      if (is_marked) return length_of(vm_, table);
    }
    double last = 0, count = 0;
    for (lua_pushnil(vm_); push_next(vm_, table); lua_pop(vm_, 1), ++count) {
      const double key = lua_type(vm_, -2) == LUA_TNUMBER ? lua_tonumber(vm_, -2) : 0;
      if (key < 1 || key != std::floor(key)) {
        lua_pop(vm_, 2);
        return std::nullopt;
      }
      last = std::max(last, key);
    }
    if (last > INT32_MAX || (settings_.sparse_ratio > 0 && last > count * settings_.sparse_ratio &&
                             last > settings_.sparse_safe)) {
      if (!settings_.sparse_converts) refuse(table, "excessively sparse array");
      return std::nullopt;
    }
    return last > 0 ? std::optional(static_cast<int>(last)) : std::nullopt;
  }

  void encode_table(int table, int depth) {
    if (depth > settings_.encode_depth_max || !lua_checkstack(vm_, 4))
      luaL_error(vm_, "Cannot serialise, excessive nesting (%d)", depth);
    check_readable(vm_, table);
    if (const std::optional<int> length = array_length(table)) {
      out_.append('[');
      for (int item = 0; item < *length; ++item) {
        if (item > 0) out_.append(',');
        push_item(vm_, table, item + 1);
        encode(depth);
      }
      return out_.append(']');
    }
    out_.append('{');
    lua_pushnil(vm_);
    for (bool is_first = true; push_next(vm_, table); is_first = false) {
      if (!is_first) out_.append(',');
      encode_key();
      encode(depth);
    }
    out_.append('}');
  }

  void encode_key() {
    if (lua_type(vm_, -2) == LUA_TSTRING) {
      encode_string(text_at(vm_, -2));
    } else {
      if (lua_type(vm_, -2) != LUA_TNUMBER) refuse(-2, "table key must be a number or string");
      out_.append('"');
      encode_number(-2);
      out_.append('"');
    }
    out_.append(':');
  }

  lua_State* vm_;
  Run& run_;
  const JsonSettings& settings_;
  Buffer out_;
};

}  // namespace

int json_encode(lua_State* vm) {
  luaL_argcheck(vm, lua_gettop(vm) == 1, 1, "expected 1 argument");
  JsonEncoder encoder(vm);
  encoder.encode(0);
  encoder.push();
  return 1;
}

}  // namespace kahuna::gateway::redis::lua
