// Lua's string library. The functions that can run long without allocating are replaced.
#include <algorithm>
#include <cstring>

#include "kahuna/gateway/redis/lua/cost.h"
#include "kahuna/gateway/redis/lua/library.h"
#include "kahuna/gateway/redis/lua/pattern.h"
#include "kahuna/gateway/redis/lua/run.h"

namespace kahuna::gateway::redis::lua {
namespace {

bool take_anchor(std::string_view& pattern) {
  if (!pattern.starts_with('^')) return false;
  pattern.remove_prefix(1);
  return true;
}

size_t check_start(lua_State* vm, int index, size_t size) {
  const auto end = static_cast<lua_Integer>(size);
  const lua_Integer start = luaL_optinteger(vm, index, 1);
  return std::clamp<lua_Integer>(start < 0 ? start + end : start - 1, 0, end);
}

int find_plain(lua_State* vm, std::string_view subject, std::string_view wanted, size_t at) {
  constexpr size_t kWindowBytes = 4096;
  Run& run = Run::of(vm);
  while (at + wanted.size() <= subject.size()) {
    if (!wanted.empty()) {
      const std::string_view window = subject.substr(at, kWindowBytes);
      const size_t skipped = std::min(window.find(wanted[0]), window.size());
      run.spend(2 + skipped / kBytesPerStep);
      at += skipped;
      if (skipped == window.size()) continue;
    }
    run.spend(wanted.size() / (4 * kBytesPerStep));
    if (subject.substr(at).starts_with(wanted)) {
      lua_pushinteger(vm, static_cast<lua_Integer>(at) + 1);
      lua_pushinteger(vm, static_cast<lua_Integer>(at + wanted.size()));
      return 2;
    }
    ++at;
  }
  lua_pushnil(vm);
  return 1;
}

int find_pattern(lua_State* vm, bool returns_range) {
  const std::string_view subject = check_text(vm, 1);
  std::string_view pattern = check_text(vm, 2);
  const size_t start = check_start(vm, 3, subject.size());
  Run::of(vm).spend(pattern.size() / 4);
  if (returns_range && (lua_toboolean(vm, 4) || !std::strpbrk(lua_tostring(vm, 2), "^$*+?.([%-")))
    return find_plain(vm, subject, pattern, start);
  const size_t last = take_anchor(pattern) ? start : subject.size();
  Matcher matcher(vm, subject, pattern);
  for (size_t at = start; at <= last; ++at) {
    const std::optional<size_t> end = matcher.match(at);
    if (!end) continue;
    if (!returns_range) return matcher.push_captures();
    lua_pushinteger(vm, static_cast<lua_Integer>(at) + 1);
    lua_pushinteger(vm, static_cast<lua_Integer>(*end));
    return 2 + (matcher.has_captures() ? matcher.push_captures() : 0);
  }
  lua_pushnil(vm);
  return 1;
}

int string_find(lua_State* vm) {
  return find_pattern(vm, /*returns_range=*/true);
}
int string_match(lua_State* vm) {
  return find_pattern(vm, /*returns_range=*/false);
}

// The upvalues are the subject, the pattern, and the offset of the next attempt.
int string_next_match(lua_State* vm) {
  const std::string_view subject = text_at(vm, lua_upvalueindex(1));
  Matcher matcher(vm, subject, text_at(vm, lua_upvalueindex(2)));
  for (size_t at = lua_tointeger(vm, lua_upvalueindex(3)); at <= subject.size(); ++at) {
    const std::optional<size_t> end = matcher.match(at);
    if (!end) continue;
    lua_pushinteger(vm, static_cast<lua_Integer>(std::max(*end, at + 1)));
    lua_replace(vm, lua_upvalueindex(3));
    return matcher.push_captures();
  }
  return 0;
}

int string_gmatch(lua_State* vm) {
  check_text(vm, 1);
  check_text(vm, 2);
  lua_settop(vm, 2);
  lua_pushinteger(vm, 0);
  lua_pushcclosure(vm, string_next_match, 3);
  return 1;
}

void append_template(lua_State* vm, Matcher& matcher, std::string_view whole, Buffer& out) {
  std::string_view rest = text_at(vm, 3);
  for (size_t at = rest.find('%'); at != std::string_view::npos; at = rest.find('%')) {
    out.append(rest.substr(0, at));
    const char c = at + 1 < rest.size() ? rest[at + 1] : '\0';
    rest.remove_prefix(std::min(at + 2, rest.size()));
    if (c == '0') {
      out.append(whole);
    } else if (c >= '1' && c <= '9') {
      matcher.push_capture(c - '1');
      out.append(text_at(vm, -1));
      lua_pop(vm, 1);
    } else {
      out.append(c);
    }
  }
  out.append(rest);
}

void append_replacement(lua_State* vm, Matcher& matcher, std::string_view whole, Buffer& out) {
  if (lua_isstring(vm, 3)) return append_template(vm, matcher, whole, out);
  if (lua_isfunction(vm, 3)) {
    lua_pushvalue(vm, 3);
    lua_call(vm, matcher.push_captures(), 1);
  } else {
    matcher.push_capture(0);
    Run::of(vm).spend(lookup_steps(vm, 3, lua_gettop(vm)));
    lua_gettable(vm, 3);
  }
  if (lua_toboolean(vm, -1) && !lua_isstring(vm, -1))
    luaL_error(vm, "invalid replacement value (a %s)", luaL_typename(vm, -1));
  out.append(lua_toboolean(vm, -1) ? text_at(vm, -1) : whole);
  lua_pop(vm, 1);
}

int string_gsub(lua_State* vm) {
  const std::string_view subject = check_text(vm, 1);
  std::string_view pattern = check_text(vm, 2);
  const int count_max = luaL_optint(vm, 4, subject.size() + 1);
  luaL_argcheck(vm, lua_isstring(vm, 3) || lua_isfunction(vm, 3) || lua_istable(vm, 3), 3,
                "string/function/table expected");
  const size_t last = take_anchor(pattern) ? 0 : subject.size();
  Matcher matcher(vm, subject, pattern);
  Buffer out(vm);
  size_t copied = 0;
  int count = 0;
  for (size_t at = 0; at <= last && count < count_max;) {
    const std::optional<size_t> end = matcher.match(at);
    if (end) {
      ++count;
      out.append(subject.substr(copied, at - copied));
      append_replacement(vm, matcher, subject.substr(at, *end - at), out);
      copied = *end;
    }
    at = std::max(end.value_or(0), at + 1);
  }
  out.append(subject.substr(copied));
  out.push();
  lua_pushinteger(vm, count);
  return 2;
}

int string_rep(lua_State* vm) {
  const std::string_view text = check_text(vm, 1);
  const size_t size = text.size() * std::max(luaL_checkint(vm, 2), 0);
  Buffer out(vm);
  out.reserve(size);
  if (size > 0) out.append(text);
  while (out.text().size() < size)
    out.append(std::string_view(out.text()).substr(0, size - out.text().size()));
  out.push();
  return 1;
}

int string_format(lua_State* vm) {
  static const lua_CFunction kStock = stock("string", "format");
  constexpr double kManyDigits = 1e30;
  uint64_t steps = check_text(vm, 1).size();
  for (int index = lua_gettop(vm); index > 1; --index) {
    const double number = lua_tonumber(vm, index);
    steps += number > kManyDigits || number < -kManyDigits ? 2000 : kNumberTextSteps;
  }
  Run::of(vm).spend(steps);
  return kStock(vm);
}

}  // namespace

void open_string(lua_State* vm) {
  const auto on_text = [](const char* name, lua_CFunction body) {
    return Function{.name = name, .body = body, .steps = 10, .takes_text = true};
  };
  static const Function kFunctions[] = {
      on_text("byte", stock("string", "byte")),
      {"char", stock("string", "char")},
      on_text("dump", stock("string", "dump")),
      on_text("find", string_find),
      on_text("format", string_format),
      on_text("gfind", string_gmatch),
      on_text("gmatch", string_gmatch),
      on_text("gsub", string_gsub),
      on_text("len", stock("string", "len")),
      on_text("lower", stock("string", "lower")),
      on_text("match", string_match),
      on_text("rep", string_rep),
      on_text("reverse", stock("string", "reverse")),
      on_text("sub", stock("string", "sub")),
      on_text("upper", stock("string", "upper")),
  };
  lua_createtable(vm, 0, std::size(kFunctions));
  set_functions(vm, kFunctions);
}

}  // namespace kahuna::gateway::redis::lua
