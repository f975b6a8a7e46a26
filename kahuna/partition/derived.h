// Indexes derived from a partition's records: the ordered names of spaces, and the deadlines.
// Writes maintain them. After an upgrade or a snapshot, an incremental walk rebuilds them.
//
//   V1 only listings depend on them, and a listing is not answered before they are complete;
//   V2 a name stays until the last key of its space was forgotten.
#pragma once

#include <array>
#include <deque>
#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "kahuna/engine/engine.h"
#include "kahuna/partition/head_cache.h"
#include "kahuna/partition/state_machine.h"

namespace kahuna::partition {

class Derived {
 public:
  Result<> load(engine::Engine& engine, const Descriptor& descriptor);
  // Starts to keep the rows, which exist only above the first release's level. `fresh`: no records.
  void begin(bool fresh);
  // The partition was split: `batch` removes the rows, and a walk makes those of the smaller range.
  void shrink(const Descriptor& descriptor, engine::WriteBatch& batch);

  // `before` is about to be replaced by `after`.
  void on_write(std::string_view position, const Head& before, const Head& after);
  // The last record of the last key of a space is purged.
  void on_forget(const std::string& space);
  void collect(engine::WriteBatch& batch);
  void saved() {
    saving_.clear();
    deadlines_saving_.clear();
  }

  bool complete() const { return complete_; }
  // Whether the walk has records left.
  bool walks() const { return kept_ && !complete_; }
  // Walks over so many more records of the engine. Unsaved records are already indexed.
  Result<> walk(engine::Engine& engine, size_t records);

  // Contract: StateMachine::first_mortal.
  Result<std::vector<Mortal>> first_mortal(engine::Engine& engine, const Mortal& after,
                                           size_t count) const;
  // Names from `from` on, ascending, until the visitor returns false.
  Result<> visit_spaces(engine::Engine& engine, std::string_view from,
                        const std::function<bool(std::string_view)>& visit) const;

 private:
  static constexpr size_t kRecent = 64;
  static constexpr size_t kWalkBytesMax = size_t{512} << 10;  // of values in one step
  using Names = std::set<std::string, std::less<>>;

  void add_space(std::string_view position);

  PartitionId id_;
  std::string walked_, end_;  // record rows: where the walk goes on, and where it ends
  bool kept_ = false;
  bool complete_ = false;
  bool marked_ = false;  // the engine records the completion
  Names unsaved_, saving_;
  std::vector<std::string> gone_;  // names
  // By hash: names that have a row or will get one, so that a bucket's keys request it once.
  std::array<std::string, kRecent> recent_;
  // The records whose deadline changed since the last collect(), in order of first change.
  class Deadlines {
   public:
    struct Change {
      std::string position;
      LogTime saved, now;  // that of the engine's row, and of the next one
    };
    void note(std::string_view position, LogTime saved, LogTime now);
    // Does nothing if the position is present.
    void add(std::string_view position, LogTime now);
    void clear() {
      places_.clear();
      changes_.clear();
    }
    const std::deque<Change>& changes() const { return changes_; }

   private:
    std::deque<Change> changes_;
    std::unordered_map<std::string_view, Change*> places_;
  };
  Deadlines deadlines_, deadlines_saving_;
};

}  // namespace kahuna::partition
