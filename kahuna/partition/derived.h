// Rows that follow from a partition's records: the names of the spaces in which keys were written, in
// order, and what has a deadline. They are kept as records change. After an upgrade, or when another node
// has sent the state, a walk through all records makes them, in steps.
//
//   V1 no answer but that of a listing depends on them, and that one is not given before they are
//      complete;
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
  // The partition is above the first release's level from now on: below it no rows of this are kept.
  // `fresh`: it has no records yet.
  void begin(bool fresh);
  // The partition was split: `batch` removes the rows, and a walk makes those of the smaller range.
  void shrink(const Descriptor& descriptor, engine::WriteBatch& batch);

  // `before` is about to be replaced by `after`.
  void on_write(std::string_view position, const Head& before, const Head& after);
  // The last trace of the last key of a space goes.
  void on_forget(const std::string& space);
  void collect(engine::WriteBatch& batch);
  void saved() {
    saving_.clear();
    deadlines_saving_.clear();
  }

  bool complete() const { return complete_; }
  // Records are to be looked at.
  bool walks() const { return kept_ && !complete_; }
  // Looks at so many records more, as the engine has them. What is unsaved is known already.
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
  bool marked_ = false;  // ... and the engine says so
  Names unsaved_, saving_;
  std::vector<std::string> gone_;  // names
  // By hash: names that have a row or will get one, so that a bucket's keys ask for it once.
  std::array<std::string, kRecent> recent_;
  // What has got another deadline since the last collect(), in order of the first change.
  class Deadlines {
   public:
    struct Change {
      std::string position;
      LogTime saved, now;  // that of the engine's row, and of the next one
    };
    void note(std::string_view position, LogTime saved, LogTime now);
    // Unless it is there.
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
