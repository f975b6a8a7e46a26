// Adds up the writes of other threads (Writer of engine.h), until the engine's own loop takes the sum.
#pragma once

#include <atomic>
#include <map>
#include <mutex>
#include <optional>
#include <utility>

#include "kahuna/engine/engine.h"

namespace kahuna::engine {

class WriteLedger {
 public:
  struct Sum {
    std::map<PartitionId, raft::LogPosition> marks;
    size_t bytes = 0;
    Garbage garbage;
  };

  // After the batch was written.
  void add(const WriteBatch& batch) {
    const std::lock_guard lock(mutex_);
    for (const auto& [group, mark] : batch.marks()) sum_.marks[group] = mark;
    sum_.bytes += batch.size_bytes();
    sum_.garbage.add(batch.garbage());
    has_writes_ = true;
  }
  // All garbage of the engine, about.
  Garbage garbage() const {
    const std::lock_guard lock(mutex_);
    Garbage all = taken_garbage_;
    all.add(sum_.garbage);
    return all;
  }

  // These two belong to the engine's loop.
  std::optional<Sum> take() {
    if (!has_writes_) return std::nullopt;
    const std::lock_guard lock(mutex_);
    has_writes_ = false;
    taken_garbage_.add(sum_.garbage);
    return std::exchange(sum_, {});
  }
  void set_taken_garbage(const Garbage& garbage) {
    const std::lock_guard lock(mutex_);
    taken_garbage_ = garbage;
  }

 private:
  mutable std::mutex mutex_;
  std::atomic<bool> has_writes_ = false;  // spares the loop the lock
  Sum sum_;
  Garbage taken_garbage_;
};

}  // namespace kahuna::engine
