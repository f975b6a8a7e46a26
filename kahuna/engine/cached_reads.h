// Lets an event loop read the engine without waiting for a disk.
//
// While a CachedReads lives, the engine reads of its thread use memory only. A read that needs the disk fails, and
// leaves a fetch here. The caller discards its result, runs the fetches on workers and repeats the read.
//
//   CR1 a fetch only warms caches, so the repeated read sees the state of its own moment;
//   CR2 a scan that misses has visited a correct beginning of its rows;
//   CR3 the repeated read may miss again. The caller bounds its attempts, and reads without this class at last.
#pragma once

#include <utility>
#include <vector>

#include "runtime/callback.h"
#include "runtime/check.h"
#include "runtime/error.h"
#include "runtime/probe.h"

namespace kahuna::engine {

class CachedReads {
 public:
  static constexpr size_t kFetchesMax = 1024;
  using Fetch = Callback<void()>;  // blocks; runs on any thread, also after the engine has ended

  // No fiber suspends while it lives.
  CachedReads() { CHECK(std::exchange(current_, this) == nullptr); }
  ~CachedReads() { current_ = nullptr; }
  CachedReads(const CachedReads&) = delete;
  CachedReads& operator=(const CachedReads&) = delete;

  std::vector<Fetch> take_fetches() { return std::exchange(fetches_, {}); }
  // Whether a read of this thread has missed. Later reads may still add their fetches.
  static bool has_missed() { return current_ && !current_->fetches_.empty(); }

  // --- for engines ---
  static bool is_active() { return current_ != nullptr; }
  static bool misses_by_fault() { return is_active() && FAULT_POINT(engine_read_misses_the_cache); }
  static std::unexpected<Error> miss(Fetch fetch = [] {}) {
    if (current_->fetches_.size() < kFetchesMax) current_->fetches_.push_back(std::move(fetch));
    return fail(ErrorCode::kOverloaded, "not cached");
  }

 private:
  static inline thread_local CachedReads* current_ = nullptr;
  std::vector<Fetch> fetches_;
};

}  // namespace kahuna::engine
