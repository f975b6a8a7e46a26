// One run of a script: its budgets, its host, and the settings that it may change.
//
// Lua reports errors by C++ exceptions, and its protected calls catch every exception. So a Run
// first records why it ends, and then throws Aborted. From then on every spend() throws again, and
// every function that makes a protected call spends after it (LUA2). An aborted lua_State is only
// unwound, and never used again.
#pragma once

#include <lua.h>

#include <cstddef>
#include <cstdint>
#include <exception>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>

#include "kahuna/gateway/redis/lua/heap.h"
#include "kahuna/gateway/redis/lua/interpreter.h"
#include "kahuna/gateway/redis/lua/limits.h"
#include "runtime/error.h"

namespace kahuna::gateway::redis::lua {

struct Aborted {};

struct JsonSettings {
  int sparse_converts = 0, sparse_ratio = 2, sparse_safe = 10;
  int encode_depth_max = 1000, decode_depth_max = 1000;
  int precision = 14;
  int keeps_buffer = 1;
  int encodes_invalid_numbers = 0;  // 2: as null
  int decodes_invalid_numbers = 1;
  int marks_arrays = 0;
};

struct Settings {
  int protocol = 2;     // of redis.setresp()
  uint64_t random = 0;  // the state of lrand48()
  JsonSettings json;

  void seed_random(uint32_t seed) { random = uint64_t{seed} << 16 | 0x330e; }
};

class Run {
 public:
  // Measures the stack from the caller's frame. Without a host, the run does not pause.
  Run(Heap& heap, Host* host);
  static Run& of(lua_State* vm);
  // A lua_Alloc whose user data is a Run.
  static void* reallocate(void* run, void* block, size_t old_size, size_t size);

  // Becomes the allocator and the count hook of `vm`, whose longest string has that size.
  void attach(lua_State* vm, size_t longest_string_bytes);
  size_t longest_string_bytes();

  // Counts work and checks the stack. May pause, and may abort.
  void spend(uint64_t steps) {
    steps_ += steps;
    if (steps_ >= next_pause_ || stack_position() < stack_end_) [[unlikely]]
      check_and_pause();
  }
  void spend_bytes(size_t bytes) { spend(1 + bytes / kBytesPerStep); }
  // The cost of looking up a string in the longest hash bucket so far.
  uint64_t string_steps() const { return longest_bucket_; }
  // Counts memory outside Lua's heap. May abort.
  void hold(size_t bytes);
  void release(size_t bytes) { held_bytes_ -= bytes; }
  // After a protected call has failed.
  void spend_error();
  void add_code(size_t text_bytes) { code_bytes_ += text_bytes; }

  // Returns `call(host)`. An exception of the host aborts the run.
  template <class Call>
  std::invoke_result_t<Call, Host&> with_host(Call call) {
    try {
      return call(*host_);
    } catch (...) {
      exception_ = std::current_exception();
    }
    abort(Error(ErrorCode::kClosed, "the script was cancelled"));
  }
  [[noreturn]] void abort(Error error);
  [[noreturn]] void abort_for_memory();
  // Outside Lua: returns the reason for the abort, or throws the host's exception again.
  Result<> outcome() const;

  Settings settings;

 private:
  static uintptr_t stack_position() {
    return reinterpret_cast<uintptr_t>(__builtin_frame_address(0));
  }
  static void on_count(lua_State* vm, lua_Debug* event);
  void check_and_pause();
  void* allocate(size_t size, bool grows);
  void inspect_newest_block();
  void schedule_sample();
  void set_interval(int instructions);

  Heap& heap_;
  Host* host_;
  lua_State* vm_ = nullptr;
  uintptr_t stack_end_;
  uint64_t steps_ = 0;
  uint64_t next_pause_ = kStepsPerPause;  // 0 after an abort
  size_t held_bytes_ = 0;
  size_t code_bytes_ = 0;

  int interval_ = 1;  // instructions between the last call of the count hook and the next
  uint32_t jitter_ = 1;
  const void* newest_block_ = nullptr;  // null once it is inspected
  size_t newest_size_ = 0;
  size_t longest_string_ = 0;
  uint64_t longest_bucket_ = 0;

  std::optional<Error> error_;
  std::exception_ptr exception_;
};

// Builds a string within the budgets. Unlike luaL_Buffer, it takes no 8 KiB of the stack.
class Buffer {
 public:
  explicit Buffer(lua_State* vm) : vm_(vm), run_(Run::of(vm)) {}
  ~Buffer() { run_.release(held_bytes_); }
  Buffer(const Buffer&) = delete;
  Buffer& operator=(const Buffer&) = delete;

  void reserve(size_t bytes);
  void append(std::string_view text);
  void append(char c) { append(std::string_view(&c, 1)); }
  void clear() { text_.clear(); }
  const std::string& text() const { return text_; }
  void push() const;

 private:
  lua_State* vm_;
  Run& run_;
  std::string text_;
  size_t held_bytes_ = 0;
};

}  // namespace kahuna::gateway::redis::lua
