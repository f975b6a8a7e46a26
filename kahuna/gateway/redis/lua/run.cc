#include "kahuna/gateway/redis/lua/run.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "kahuna/gateway/redis/lua/cost.h"

namespace kahuna::gateway::redis::lua {
namespace {

constexpr size_t kIntervalMax = 256;
// The instructions between two samples can process at most about this many bytes of strings.
constexpr size_t kBytesPerSample = size_t{1} << 20;
constexpr uint64_t kSampleSteps = 6;
constexpr uint64_t kAllocationSteps = 12;  // with the collector's work
// The bucket of a new string is walked several times, and its entries are seldom in the cache.
constexpr uint64_t kCollisionWeight = 8;
constexpr uint64_t kThrowSteps = 1500;

}  // namespace

Run::Run(Heap& heap, Host* host)
    : heap_(heap), host_(host), stack_end_(stack_position() - kStackBytesMax) {}

Run& Run::of(lua_State* vm) {
  void* run = nullptr;
  lua_getallocf(vm, &run);
  return *static_cast<Run*>(run);
}

void Run::attach(lua_State* vm, size_t longest_string_bytes) {
  vm_ = vm;
  longest_string_ = longest_string_bytes;
  lua_setallocf(vm, reallocate, this);
  schedule_sample();
}

size_t Run::longest_string_bytes() {
  inspect_newest_block();
  return longest_string_;
}

void* Run::reallocate(void* run, void* block, size_t old_size, size_t size) {
  Run& self = *static_cast<Run*>(run);
  self.inspect_newest_block();
  void* const moved = size > 0 ? self.allocate(size, size > old_size) : nullptr;
  if (block != nullptr) {
    if (moved != nullptr) std::memcpy(moved, block, std::min(size, old_size));
    self.heap_.release(block, old_size);
  } else if (self.vm_ != nullptr) {
    self.newest_block_ = moved;
    self.newest_size_ = size;
  }
  return moved;
}

void* Run::allocate(size_t size, bool grows) {
  if (size > kMemoryBytesMax) abort_for_memory();
  if (grows) spend(kAllocationSteps + size / (kBytesPerStep / 2));
  void* const block = heap_.allocate(size, kMemoryBytesMax - held_bytes_);
  if (block == nullptr) abort_for_memory();
  if (vm_ != nullptr && size > kBytesPerSample / kIntervalMax) {
    // The block may become a long string, which the hook must see before it is used.
    steps_ += interval_;
    set_interval(1);
  }
  return block;
}

// Lua fills a block after the allocator has returned, so a string is recognised one call later.
void Run::inspect_newest_block() {
  if (newest_block_ == nullptr) return;
  const uint64_t length = bucket_length(vm_, std::exchange(newest_block_, nullptr), newest_size_);
  if (length == 0) return;
  const uint64_t steps = (length - 1) * (1 + newest_size_ / (16 * kBytesPerStep));
  steps_ += kCollisionWeight * steps;
  longest_bucket_ = std::max(longest_bucket_, length - 1);
  longest_string_ = std::max(longest_string_, newest_size_);
}

// The cost of one instruction stands for all instructions since the previous sample.
void Run::on_count(lua_State* vm, lua_Debug*) {
  Run& self = of(vm);
  self.inspect_newest_block();
  const uint64_t steps = self.interval_ * instruction_steps(vm, self.longest_bucket_);
  self.schedule_sample();
  self.spend(kSampleSteps + steps);
}

// The intervals vary, so that the samples do not always hit the same instruction of a loop.
void Run::schedule_sample() {
  const size_t most = std::clamp<size_t>(kBytesPerSample / (longest_string_ + 1), 1, kIntervalMax);
  jitter_ = jitter_ * 1664525 + 1013904223;
  set_interval(static_cast<int>(most - (jitter_ >> 16) % (most / 2 + 1)));
}

void Run::set_interval(int instructions) {
  interval_ = instructions;
  lua_sethook(vm_, on_count, LUA_MASKCOUNT, instructions);
}

void Run::check_and_pause() {
  if (error_) throw Aborted();
  if (stack_position() < stack_end_) {
    abort(
        Error(ErrorCode::kTooLarge, "the script nests calls or data too deeply for its stack of " +
                                        std::to_string(kStackBytesMax >> 10) + " KiB"));
  }
  if (steps_ > kStepsMax) {
    abort(Error(ErrorCode::kTooLarge, "the script has used up its " + std::to_string(kStepsMax) +
                                          " steps, about one second of work"));
  }
  // A long operation pauses several times, since the host counts work in pauses.
  while (steps_ >= next_pause_) {
    next_pause_ += kStepsPerPause;
    if (host_ == nullptr) continue;
    Result<> paused =
        with_host([&](Host& host) { return host.pause(heap_.bytes() + held_bytes_); });
    if (!paused) abort(std::move(paused.error()));
  }
}

void Run::hold(size_t bytes) {
  if (bytes > kMemoryBytesMax - held_bytes_ - heap_.bytes()) abort_for_memory();
  held_bytes_ += bytes;
}

// To name a variable in a message, Lua reads the function's code from its beginning.
void Run::spend_error() {
  spend(kThrowSteps + code_bytes_ / 4);
}

void Run::abort(Error error) {
  if (!error_) error_ = std::move(error);
  next_pause_ = 0;
  throw Aborted();
}

void Run::abort_for_memory() {
  abort(Error(ErrorCode::kTooLarge, "the script needs more than " +
                                        std::to_string(kMemoryBytesMax >> 20) + " MiB of memory"));
}

Result<> Run::outcome() const {
  if (exception_) std::rethrow_exception(exception_);
  if (error_) return fail(*error_);
  return {};
}

void Buffer::reserve(size_t bytes) {
  if (bytes <= text_.capacity()) return;
  bytes = std::max(bytes, 2 * text_.capacity());
  run_.hold(bytes);
  const size_t old_bytes = std::exchange(held_bytes_, bytes);
  text_.reserve(bytes);
  run_.release(old_bytes);
}

void Buffer::append(std::string_view text) {
  constexpr size_t kPieceBytes = kStepsPerPause * kBytesPerStep;
  reserve(text_.size() + text.size());
  do {
    const std::string_view piece = text.substr(0, kPieceBytes);
    run_.spend_bytes(piece.size());
    text_ += piece;
    text.remove_prefix(piece.size());
  } while (!text.empty());
}

void Buffer::push() const {
  run_.spend(run_.string_steps() + text_.size() / kBytesPerStep);
  lua_pushlstring(vm_, text_.data(), text_.size());
}

}  // namespace kahuna::gateway::redis::lua
