// The replies that are too long for an exactly-once record (format/notes.h). Their bytes lie in the
// engine, under the position of their anchor, so a split copies none.
//
//   LRP1 a reply stays for kKeptMs of log time, unless the replies exceed their limit in bytes;
//   LRP2 no command depends on a long reply, so a missing one changes no other state.
#pragma once

#include <list>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/engine/engine.h"
#include "kahuna/partition/format/types.h"

namespace kahuna::partition {

class LongReplies {
 public:
  static constexpr uint64_t kKeptMs = 20'000;

  // The engine outlives it.
  LongReplies(engine::Engine& engine, size_t bytes_max) : engine_(engine), bytes_max_(bytes_max) {}
  Result<> load(const Descriptor& descriptor);

  // `row` is from make_reply_row().
  void add(std::string row, std::string_view reply, LogTime now);
  // None also if the engine fails.
  std::optional<std::string> find(const std::string& row, LogTime now) const;
  // Removes up to `count` replies that are due.
  void expire(LogTime now, size_t count);
  // The replies from that position on now belong to the child of a split.
  void end_at(std::string_view position);

  // As in StateMachine.
  void collect(engine::WriteBatch& batch);
  void saved() { saving_.clear(); }

  bool empty() const { return kept_.empty(); }
  size_t stored_bytes() const { return bytes_; }
  size_t memory_bytes() const { return kept_.size() * 3 * sizeof(Kept); }  // about
  LogTime last_deadline() const { return kept_.back().deadline; }

 private:
  struct Kept {
    LogTime deadline;
    std::string row;
    size_t bytes = 0;
  };
  void keep(std::string row, std::string_view value);
  void remove_oldest();

  engine::Engine& engine_;
  const size_t bytes_max_;
  std::list<Kept> kept_;  // by deadline; most partitions have none
  size_t bytes_ = 0;
  std::map<std::string, std::string> unsaved_, saving_;  // rows and values
  std::vector<std::string> removed_;                     // since the last collect()
};

}  // namespace kahuna::partition
