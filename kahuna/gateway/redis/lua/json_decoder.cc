#include <boost/json/basic_parser_impl.hpp>
#include <cstdlib>
#include <vector>

#include "kahuna/gateway/redis/lua/json.h"
#include "kahuna/gateway/redis/lua/library.h"
#include "kahuna/gateway/redis/lua/run.h"

namespace kahuna::gateway::redis::lua {
namespace {

// Builds values on Lua's stack from the parser's events. Each event spends steps, which also checks
// the stack of the recursive parser.
class JsonBuilder {
 public:
  static constexpr size_t max_array_size = SIZE_MAX, max_object_size = SIZE_MAX;
  static constexpr size_t max_key_size = SIZE_MAX, max_string_size = SIZE_MAX;
  using Code = boost::system::error_code;
  using View = boost::json::string_view;

  explicit JsonBuilder(lua_State* vm) : vm_(vm), run_(Run::of(vm)), token_(vm) {}

  bool on_document_begin(Code&) { return true; }
  bool on_document_end(Code&) { return true; }
  bool on_array_begin(Code&) { return open(/*is_array=*/true); }
  bool on_array_end(size_t, Code&) { return close(); }
  bool on_object_begin(Code&) { return open(/*is_array=*/false); }
  bool on_object_end(size_t, Code&) { return close(); }
  bool on_key_part(View part, size_t, Code&) { return keep(part); }
  bool on_key(View part, size_t, Code&) { return push_string(part); }
  bool on_string_part(View part, size_t, Code&) { return keep(part); }
  bool on_string(View part, size_t, Code&) { return push_string(part) && store(); }
  bool on_number_part(View part, Code&) { return keep(part); }
  bool on_int64(int64_t, View part, Code&) { return add_number(part); }
  bool on_uint64(uint64_t, View part, Code&) { return add_number(part); }
  bool on_double(double, View part, Code&) { return add_number(part); }
  bool on_bool(bool truth, Code&) {
    lua_pushboolean(vm_, truth);
    return store();
  }
  bool on_null(Code&) {
    lua_pushlightuserdata(vm_, nullptr);
    return store();
  }
  bool on_comment_part(View, Code&) { return true; }
  bool on_comment(View, Code&) { return true; }

 private:
  static constexpr int kObject = -1;

  bool keep(View part) {
    token_.append({part.data(), part.size()});
    return true;
  }
  bool push_string(View last_part) {
    keep(last_part);
    token_.push();
    token_.clear();
    return true;
  }
  // Boost.JSON's own conversion is not correctly rounded.
  bool add_number(View last_part) {
    keep(last_part);
    run_.spend(16 + token_.text().size());
    lua_pushnumber(vm_, std::strtod(token_.text().c_str(), nullptr));
    token_.clear();
    return store();
  }
  bool open(bool is_array) {
    lengths_.push_back(is_array ? 0 : kObject);
    const auto depth = static_cast<int>(lengths_.size());
    if (depth > run_.settings.json.decode_depth_max || !lua_checkstack(vm_, 8))
      luaL_error(vm_, "Found too many nested data structures (%d)", depth);
    lua_newtable(vm_);
    if (is_array && run_.settings.json.marks_arrays) {
      lua_createtable(vm_, 0, 1);
      lua_pushboolean(vm_, true);
      lua_setfield(vm_, -2, kJsonArrayField);
      lua_setmetatable(vm_, -2);
    }
    return true;
  }
  bool close() {
    lengths_.pop_back();
    return store();
  }
  // Moves the value at the top into its table. The root stays on the stack.
  bool store() {
    run_.spend(8);
    if (lengths_.empty()) return true;
    if (lengths_.back() == kObject)
      lua_rawset(vm_, -3);
    else
      lua_rawseti(vm_, -2, ++lengths_.back());
    return true;
  }

  lua_State* vm_;
  Run& run_;
  Buffer token_;              // the parts of the present key, string or number
  std::vector<int> lengths_;  // of the open arrays, and kObject for each open object
};

}  // namespace

int json_decode(lua_State* vm) {
  constexpr size_t kPieceBytes = 16 << 10;
  luaL_argcheck(vm, lua_gettop(vm) == 1, 1, "expected 1 argument");
  const std::string_view text = check_text(vm, 1);
  boost::json::parse_options options;
  options.max_depth = LUAI_MAXCSTACK;
  options.allow_invalid_utf8 = true;
  boost::json::basic_parser<JsonBuilder> parser(options, vm);
  boost::system::error_code error;
  size_t read = 0;
  do {
    const std::string_view piece = text.substr(read, kPieceBytes);
    Run::of(vm).spend(piece.size() / 4);
    read += parser.write_some(read + piece.size() < text.size(), piece.data(), piece.size(), error);
  } while (!error && !parser.done());
  if (!error) {
    Run::of(vm).spend(text.size() - read);
    read = text.find_first_not_of(" \t\r\n", read);
    if (read == std::string_view::npos) return 1;
  }
  return luaL_error(vm, "Expected %s but found invalid token at character %d",
                    error ? "value" : "the end", static_cast<int>(read) + 1);
}

}  // namespace kahuna::gateway::redis::lua
