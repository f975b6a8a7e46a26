// A compiled script is an image of a whole lua_State. A run copies the image into the heap, and
// drops the heap when it ends. No state is ever closed.
#include "kahuna/gateway/redis/lua/interpreter.h"

#include <list>
#include <string>
#include <unordered_map>
#include <utility>

#include "kahuna/gateway/redis/lua/conversion.h"
#include "kahuna/gateway/redis/lua/cost.h"
#include "kahuna/gateway/redis/lua/heap.h"
#include "kahuna/gateway/redis/lua/library.h"
#include "kahuna/gateway/redis/lua/run.h"
#include "kahuna/gateway/redis/lua/shebang.h"
#include "runtime/check.h"

namespace kahuna::gateway::redis::lua {
namespace {

constexpr const char* kChunkName = "@user_script";
constexpr size_t kErrorBytesMax = size_t{1} << 20;

struct Compiled {
  std::string sha;
  Heap::Image image;
  size_t longest_string_bytes = 0;
};

// Clears the heap when its scope ends, also when the fiber is cancelled.
class HeapUse {
 public:
  HeapUse(Heap& heap, const Heap::Image& image) : heap_(heap) { heap.restore(image); }
  ~HeapUse() { heap_.clear(); }
  HeapUse(const HeapUse&) = delete;
  HeapUse& operator=(const HeapUse&) = delete;

 private:
  Heap& heap_;
};

// Calls `body` as a protected C function.
template <class Body>
Result<> protect(lua_State* vm, Run& run, Body body) {
  const auto call = [](lua_State* inner) {
    auto& function = *static_cast<Body*>(lua_touserdata(inner, 1));
    lua_pop(inner, 1);
    function();
    return 0;
  };
  bool is_ok = false;
  try {
    is_ok = lua_cpcall(vm, call, &body) == 0;
  } catch (const Aborted&) {
    is_ok = false;  // Lua allocates while it recovers from an error
  }
  RETURN_IF_ERROR(run.outcome());
  if (!is_ok) return fail(ErrorCode::kTooLarge, "the script has reached a size limit of Lua");
  return {};
}

void set_global_list(lua_State* vm, const char* name, std::span<const std::string_view> items) {
  lua_rawgeti(vm, LUA_REGISTRYINDEX, kGlobalsKey);
  lua_createtable(vm, static_cast<int>(items.size()), 0);
  int count = 0;
  for (const std::string_view item : items) {
    push_text(vm, item);
    lua_rawseti(vm, -2, ++count);
  }
  lua_setfield(vm, -2, name);
  lua_pop(vm, 1);
}

// The message handler: returns the text of the error reply. The upvalue points to the Script.
int describe_error(lua_State* vm) {
  const auto& script = *static_cast<const Script*>(lua_touserdata(vm, lua_upvalueindex(1)));
  std::string text = "ERR ";
  if (lua_istable(vm, 1)) {
    push_field(vm, 1, "err");
    if (lua_isstring(vm, -1)) text.clear();
  } else {
    push_description(vm, 1);
  }
  text +=
      lua_isstring(vm, -1) ? one_line(text_at(vm, -1).substr(0, kErrorBytesMax)) : "unknown error";
  // The position is that of the function that has failed or, for a C function, of its caller.
  lua_Debug frame{};
  const auto find = [&](int level) {
    return lua_getstack(vm, level, &frame) != 0 && lua_getinfo(vm, "Sl", &frame) != 0;
  };
  if (find(1) && (frame.what[0] != 'C' || find(2))) {
    text += " script: " + std::string(script.sha) + ", on " +
            one_line(std::string_view(frame.source).substr(0, kErrorBytesMax)) + ":" +
            std::to_string(frame.currentline) + ".";
  }
  push_text(vm, text);
  return 1;
}

Reply call_script(lua_State* vm, const Script& script) {
  lua_pushlightuserdata(vm, const_cast<Script*>(&script));
  lua_pushcclosure(vm, describe_error, 1);
  lua_rawgeti(vm, LUA_REGISTRYINDEX, kScriptKey);
  const int status = lua_pcall(vm, 0, 1, -2);
  if (status == 0) return pop_reply(vm);
  Run::of(vm).spend(0);
  if (status == LUA_ERRRUN) return Reply::error(std::string(text_at(vm, -1)));
  if (status != LUA_ERRERR) Run::of(vm).abort_for_memory();
  return Reply::error("ERR Error running script " + std::string(script.sha) +
                      ", error in error handling");
}

}  // namespace

struct Interpreter::State {
  // run() passes no host, so that its pauses do not depend on the cache. The text of an error is
  // that of the reply, without its code.
  Result<const Compiled*> find_or_compile(const Script& script, Host* host);
  Result<> make_base();
  Result<std::string> make_bytecode(std::string_view text, Host* host);
  Result<Compiled> make_image(std::string_view bytecode, Host* host);

  Heap heap;
  lua_State* vm = nullptr;    // has the same address in every image
  Heap::Image base;           // the libraries without a script
  std::list<Compiled> cache;  // the most recently used script is first
  std::unordered_map<std::string_view, std::list<Compiled>::iterator> by_sha;
  size_t cached_bytes = 0;
};

Result<> Interpreter::State::make_base() {
  RETURN_IF_ERROR(heap.reserve());
  const HeapUse use(heap, {});
  Run run(heap, nullptr);
  vm = lua_newstate(Run::reallocate, &run);
  CHECK(vm != nullptr);
  RETURN_IF_ERROR(protect(vm, run, [&] {
    CHECK(has_known_layout(vm));
    lua_gc(vm, LUA_GCSTOP, 0);
    open_sandbox(vm);
    set_global_list(vm, "KEYS", {});
    set_global_list(vm, "ARGV", {});
  }));
  base = heap.save();
  return {};
}

Result<std::string> Interpreter::State::make_bytecode(std::string_view text, Host* host) {
  const HeapUse use(heap, base);
  heap.allow_large_blocks();
  Run run(heap, host);
  run.attach(vm, 0);
  Result<std::string> bytecode;
  const auto write = [](lua_State*, const void* bytes, size_t size, void* out) {
    static_cast<std::string*>(out)->append(static_cast<const char*>(bytes), size);
    return 0;
  };
  RETURN_IF_ERROR(protect(vm, run, [&] {
    if (load_text(vm, text, kChunkName)) {
      lua_dump(vm, write, &*bytecode);
    } else {
      bytecode = fail(ErrorCode::kInvalid,
                      "Error compiling script (new function): " + std::string(text_at(vm, -1)));
    }
  }));
  return bytecode;
}

// Loading bytecode leaves none of the parser's garbage in the image.
Result<Compiled> Interpreter::State::make_image(std::string_view bytecode, Host* host) {
  const HeapUse use(heap, base);
  Run run(heap, host);
  run.attach(vm, 0);
  RETURN_IF_ERROR(protect(vm, run, [&] {
    if (luaL_loadbuffer(vm, bytecode.data(), bytecode.size(), kChunkName) != 0) lua_error(vm);
    lua_rawseti(vm, LUA_REGISTRYINDEX, kScriptKey);
    // Starts the collector, whose next cycle begins when the memory has doubled.
    lua_gc(vm, LUA_GCCOLLECT, 0);
  }));
  return Compiled{.image = heap.save(), .longest_string_bytes = run.longest_string_bytes()};
}

Result<const Compiled*> Interpreter::State::find_or_compile(const Script& script, Host* host) {
  if (const auto found = by_sha.find(script.sha); found != by_sha.end()) {
    cache.splice(cache.begin(), cache, found->second);
    return &cache.front();
  }
  if (base.bytes.empty()) RETURN_IF_ERROR(make_base());
  ASSIGN_OR_RETURN(const Shebang shebang, parse_shebang(script.text));
  ASSIGN_OR_RETURN(const std::string bytecode, make_bytecode(shebang.body, host));
  ASSIGN_OR_RETURN(Compiled compiled, make_image(bytecode, host));
  compiled.sha = script.sha;
  cached_bytes += compiled.image.bytes.size();
  while (!cache.empty() && (cache.size() >= kCachedScriptsMax || cached_bytes > kCachedBytesMax)) {
    cached_bytes -= cache.back().image.bytes.size();
    by_sha.erase(cache.back().sha);
    cache.pop_back();
  }
  cache.push_front(std::move(compiled));
  by_sha.emplace(cache.front().sha, cache.begin());
  return &cache.front();
}

Interpreter::Interpreter() : state_(std::make_unique<State>()) {}
Interpreter::~Interpreter() = default;

std::optional<Reply> Interpreter::compile(const Script& script, Host* host) {
  const Result<const Compiled*> compiled = state_->find_or_compile(script, host);
  if (compiled) return std::nullopt;
  return Reply::error("ERR " + one_line(compiled.error().text));
}

Result<Reply> Interpreter::run(const Script& script, std::span<const std::string_view> keys,
                               std::span<const std::string_view> args, Host& host) {
  const Result<const Compiled*> compiled = state_->find_or_compile(script, nullptr);
  if (!compiled && compiled.error().code != ErrorCode::kInvalid) return fail(compiled.error());
  if (!compiled) return Reply::error("ERR " + one_line(compiled.error().text));

  lua_State* const vm = state_->vm;
  const HeapUse use(state_->heap, (*compiled)->image);
  state_->heap.allow_large_blocks();
  Run run(state_->heap, &host);
  run.attach(vm, (*compiled)->longest_string_bytes);
  run.settings.seed_random(host.random_seed());
  run.add_code(script.text.size());
  Reply reply;
  RETURN_IF_ERROR(protect(vm, run, [&] {
    set_global_list(vm, "KEYS", keys);
    set_global_list(vm, "ARGV", args);
    reply = call_script(vm, script);
  }));
  return reply;
}

}  // namespace kahuna::gateway::redis::lua
