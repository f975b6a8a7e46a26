// A partition's deadlines in order: rows in the engine, and the changes since the last save.
//
// A partition has two of them. One holds all deadlines. The other repeats those that keep log
// time (format/downtime.h), so that a leader finds a lock behind any number of due keys. It is a hint:
// an older program lists fewer records, and the leader finds the others in the first.
#pragma once

#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "kahuna/engine/engine.h"
#include "kahuna/partition/format/types.h"
#include "runtime/lazy_deque.h"

namespace kahuna::partition {

// Whether a live record there keeps log time: a lock, a lease, or a record of a keyspace or sequence.
bool is_urgent_position(std::string_view position);

class DeadlineIndex {
 public:
  // The engine and the descriptor outlive it.
  DeadlineIndex(engine::Engine& engine, const Descriptor& descriptor, DeadlineSet set)
      : engine_(engine), descriptor_(descriptor), set_(set) {}

  void on_write(std::string_view position, const Fields& before, const Fields& after);
  // Adds the row of a saved record.
  void rebuild(std::string_view position, const Fields& fields, engine::WriteBatch& batch) const;
  void collect(engine::WriteBatch& batch);
  void saved() { saving_.clear(); }
  // Divides the earliest `rows_max` rows, and removes the others. It may skip those before `time`.
  // False: a walk must rebuild some.
  Result<bool> split(const Descriptor& child, LogTime time, size_t rows_max,
                     engine::WriteBatch& batch);
  // Contract: StateMachine::first_mortal.
  Result<std::vector<Mortal>> first(const Mortal& after, size_t count) const;

 private:
  // The records whose deadline has changed, in order of first change.
  class Changes {
   public:
    struct Change {
      std::string position;
      LogTime saved, now;  // that of the engine's row, and of the next one
    };
    void note(std::string_view position, LogTime saved, LogTime now);
    bool contains(std::string_view position) const { return places_.contains(position); }
    void clear() {
      places_.clear();
      all_.clear();
    }
    const LazyDeque<Change>& all() const { return all_; }

   private:
    LazyDeque<Change> all_;
    std::unordered_map<std::string_view, Change*> places_;
  };

  // 0: this index has no row for the record.
  LogTime deadline_in(std::string_view position, const Fields& fields) const;
  std::string row(LogTime deadline, std::string_view position = {}) const;
  void put(PartitionId id, LogTime deadline, std::string_view position,
           engine::WriteBatch& batch) const;

  engine::Engine& engine_;
  const Descriptor& descriptor_;
  const DeadlineSet set_;
  size_t removed_rows_ = 0;  // since the start
  Changes unsaved_, saving_;
};

}  // namespace kahuna::partition
