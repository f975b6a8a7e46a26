#include "kahuna/gateway/redis/lua/conversion.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstdlib>
#include <span>

#include "kahuna/gateway/redis/lua/library.h"
#include "kahuna/gateway/redis/lua/run.h"

namespace kahuna::gateway::redis::lua {
namespace {

using Kind = Reply::Kind;
constexpr size_t kFormatBytes = 3;  // of a verbatim string, before its colon

// Replaces the value at the top by {[name] = value}.
void wrap_value(lua_State* vm, const char* name) {
  lua_createtable(vm, 0, 1);
  lua_insert(vm, -2);
  lua_setfield(vm, -2, name);
}

std::string_view verbatim_content(std::string_view text) {
  return text.substr(std::min(text.size(), kFormatBytes + 1));
}

void push_list(lua_State* vm, std::span<const Reply> items) {
  lua_createtable(vm, static_cast<int>(items.size()), 0);
  int count = 0;
  for (const Reply& item : items) {
    push_reply(vm, item);
    lua_rawseti(vm, -2, ++count);
  }
}

void push_pairs(lua_State* vm, std::span<const Reply> items) {
  lua_createtable(vm, static_cast<int>(items.size() / 2), 0);
  for (size_t pair = 0; pair < items.size() / 2; ++pair) {
    push_list(vm, items.subspan(2 * pair, 2));
    lua_rawseti(vm, -2, static_cast<int>(pair) + 1);
  }
}

void push_map_or_set(lua_State* vm, const Reply& reply) {
  const size_t stride = reply.kind != Kind::kSet ? 2 : 1;
  lua_newtable(vm);
  for (size_t at = 0; at + stride <= reply.items.size(); at += stride) {
    push_reply(vm, reply.items[at]);
    if (reply.kind != Kind::kSet)
      push_reply(vm, reply.items[at + 1]);
    else
      lua_pushboolean(vm, true);
    lua_rawset(vm, -3);
  }
  wrap_value(vm, reply.kind != Kind::kSet ? "map" : "set");
}

// Returns false for a kind that RESP2 has too.
bool push_resp3(lua_State* vm, const Reply& reply) {
  switch (reply.kind) {
    case Kind::kNil:
    case Kind::kNilList: lua_pushnil(vm); return true;
    case Kind::kBoolean: lua_pushboolean(vm, reply.number != 0); return true;
    case Kind::kMap:
    case Kind::kKeyed:
    case Kind::kSet: push_map_or_set(vm, reply); return true;
    case Kind::kPairs: push_pairs(vm, reply.items); return true;
    case Kind::kBigNumber: push_tagged(vm, "big_number", reply.text); return true;
    case Kind::kDouble:
      lua_pushnumber(vm, std::strtod(reply.text.c_str(), nullptr));
      wrap_value(vm, "double");
      return true;
    case Kind::kVerbatim:
      push_tagged(vm, "string", verbatim_content(reply.text));
      push_text(vm, std::string_view(reply.text).substr(0, kFormatBytes));
      lua_setfield(vm, -2, "format");
      wrap_value(vm, "verbatim_string");
      return true;
    default: return false;
  }
}

class ReplyReader {
 public:
  explicit ReplyReader(lua_State* vm) : vm_(vm), run_(Run::of(vm)) {}

  // Pops the value at the top into `reply`, which is nil.
  void read(Reply& reply, int depth) {
    const int index = lua_gettop(vm_);
    run_.spend(10);
    switch (lua_type(vm_, index)) {
      case LUA_TSTRING: set_text(reply, Kind::kBulk, counted_text(index)); break;
      case LUA_TNUMBER:
        reply.kind = Kind::kInteger;
        reply.number = to_int64(lua_tonumber(vm_, index));
        break;
      case LUA_TBOOLEAN:
        reply.number = lua_toboolean(vm_, index);
        if (run_.settings.protocol == 3)
          reply.kind = Kind::kBoolean;
        else if (reply.number != 0)
          reply.kind = Kind::kInteger;
        break;
      case LUA_TTABLE:
        if (depth == kReplyDepthMax || !lua_checkstack(vm_, 12))
          set_text(reply, Kind::kError, "ERR reached lua stack limit");
        else if (!read_tagged_scalar(reply, index))
          read_collection(reply, index, depth + 1);
        break;
    }
    lua_settop(vm_, index - 1);
  }

 private:
  static void set_text(Reply& reply, Kind kind, std::string_view text) {
    reply.kind = kind;
    reply.text = text;
  }

  std::string_view counted_text(int index) {
    const std::string_view text = text_at(vm_, index);
    run_.hold(text.size());
    run_.spend_bytes(text.size());
    return text;
  }

  // Leaves the field on the stack if it has that type.
  bool has_field(int table, std::string_view name, int type) {
    if (push_field(vm_, table, name) == type) return true;
    lua_pop(vm_, 1);
    return false;
  }

  [[gnu::noinline]] bool read_tagged_scalar(Reply& reply, int table) {
    if (has_field(table, "err", LUA_TSTRING)) {
      set_text(reply, Kind::kError, one_line(counted_text(-1)));
    } else if (has_field(table, "ok", LUA_TSTRING)) {
      set_text(reply, Kind::kSimple, one_line(counted_text(-1)));
    } else if (has_field(table, "double", LUA_TNUMBER)) {
      set_text(reply, Kind::kDouble, number_text(lua_tonumber(vm_, -1)));
    } else if (has_field(table, "big_number", LUA_TSTRING)) {
      set_text(reply, Kind::kBigNumber, one_line(counted_text(-1)));
    } else if (has_field(table, "verbatim_string", LUA_TTABLE) &&
               has_field(table + 1, "format", LUA_TSTRING) &&
               has_field(table + 1, "string", LUA_TSTRING)) {
      set_text(reply, Kind::kVerbatim, one_line(text_at(vm_, -2).substr(0, kFormatBytes)));
      reply.text.resize(kFormatBytes, ' ');
      reply.text.append(":").append(counted_text(-1));
    } else {
      lua_settop(vm_, table);
      return false;
    }
    return true;
  }

  void read_collection(Reply& reply, int table, int depth) {
    const bool is_map = has_field(table, "map", LUA_TTABLE);
    if (is_map || has_field(table, "set", LUA_TTABLE)) {
      reply.kind = is_map ? Kind::kMap : Kind::kSet;
      for (lua_pushnil(vm_); push_next(vm_, table + 1); lua_settop(vm_, table + 2)) {
        lua_pushvalue(vm_, -2);
        read(add_item(reply), depth);
        if (is_map) read(add_item(reply), depth);
      }
      return;
    }
    reply.kind = Kind::kList;
    reserve_items(reply, std::min(length_of(vm_, table), 16));
    for (int item = 1;; ++item) {
      push_item(vm_, table, item);
      if (lua_isnil(vm_, -1)) return;
      read(add_item(reply), depth);
    }
  }

  void reserve_items(Reply& reply, size_t count) {
    run_.hold((count - reply.items.capacity()) * sizeof(Reply));
    reply.items.reserve(count);
  }

  Reply& add_item(Reply& reply) {
    const size_t count = reply.items.size();
    if (count == reply.items.capacity()) reserve_items(reply, count + count / 2 + 2);
    return reply.items.emplace_back();
  }

  lua_State* vm_;
  Run& run_;
};

}  // namespace

void push_reply(lua_State* vm, const Reply& reply) {
  Run& run = Run::of(vm);
  run.spend(4);
  if (!reply.items.empty()) luaL_checkstack(vm, 8, "the reply nests too deeply");
  if (run.settings.protocol == 3 && push_resp3(vm, reply)) return;
  switch (reply.kind) {
    case Kind::kSimple: return push_tagged(vm, "ok", reply.text);
    case Kind::kError: return push_tagged(vm, "err", reply.text);
    case Kind::kInteger:
    case Kind::kBoolean: return lua_pushnumber(vm, static_cast<double>(reply.number));
    case Kind::kBulk:
    case Kind::kDouble:
    case Kind::kBigNumber: return push_text(vm, reply.text);
    case Kind::kVerbatim: return push_text(vm, verbatim_content(reply.text));
    case Kind::kNil:
    case Kind::kNilList: return lua_pushboolean(vm, false);
    case Kind::kKeyed: return push_pairs(vm, reply.items);
    case Kind::kList:
    case Kind::kMap:
    case Kind::kPairs:
    case Kind::kSet:
    case Kind::kPush: return push_list(vm, reply.items);
  }
}

Reply pop_reply(lua_State* vm) {
  Reply reply;
  ReplyReader(vm).read(reply, 0);
  return reply;
}

void push_tagged(lua_State* vm, const char* name, std::string_view text) {
  push_text(vm, text);
  wrap_value(vm, name);
}

std::string number_text(double number) {
  if (std::isnan(number)) return "nan";
  char text[40];
  char* const end = text + sizeof text;
  const double magnitude = std::abs(number);
  if (magnitude <= 0x1p62 && number == std::floor(number))
    return {text, std::to_chars(text, end, static_cast<int64_t>(number)).ptr};
  const bool is_fixed = magnitude >= 1e-6 && magnitude <= 0x1p62;
  const auto format = is_fixed ? std::chars_format::fixed : std::chars_format::scientific;
  return {text, std::to_chars(text, end, number, format).ptr};
}

std::string one_line(std::string_view text) {
  std::string line(text.substr(0, text.find('\0')));
  std::ranges::replace_if(line, [](char c) { return c == '\r' || c == '\n'; }, ' ');
  return line;
}

}  // namespace kahuna::gateway::redis::lua
