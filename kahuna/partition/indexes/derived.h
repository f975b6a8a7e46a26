// Indexes derived from a partition's records: names (names.h), counts (key_counts.h) and deadlines. Writes maintain
// them, and each node makes its own. After an upgrade or a snapshot, an incremental walk rebuilds them.
//
//   DER1 listings, counts and the schedule of expiry depend on them. A listing or a count is not answered before
//      its index is complete. Validations only skip rows by them (tombstones.h);
//   DER2 a split keeps names and counts. Each half gets the earliest deadlines at once, and a walk finds the others;
//   DER3 the progress row names the entry at which it was saved. An older program does not maintain these indexes, so
//      another applied mark makes them void.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "kahuna/engine/engine.h"
#include "kahuna/partition/format/types.h"
#include "kahuna/partition/indexes/deadline_index.h"
#include "kahuna/partition/indexes/head_cache.h"
#include "kahuna/partition/indexes/key_counts.h"
#include "kahuna/partition/indexes/names.h"

namespace kahuna::partition {

// The rows that follow from the records, except the names that lie among those of other partitions (names.h).
std::vector<engine::RowRange> derived_rows_of(const Descriptor& descriptor);
// Removes these and rows_of().
void remove_state(const Descriptor& descriptor, engine::WriteBatch& batch);

class Derived {
 public:
  // The engine and the descriptor outlive it.
  Derived(engine::Engine& engine, const Descriptor& descriptor, size_t index_step);
  // `applied` and `version` are those of the saved state.
  Result<> load(Index applied, Timestamp version);
  // The partition has given its last positions to `child`, at that entry. `batch` takes the rows of both.
  Result<> split(const Descriptor& child, Index index, LogTime time, SemanticLevel level,
                 engine::WriteBatch& batch);
  // The partition has taken these positions, whose records follow by on_write(). None is above `version`.
  void absorb(const Descriptor& right, Timestamp version);

  // `before` is about to be replaced by `after`.
  void on_write(std::string_view position, const Head& before, const Head& after, LogTime now);
  void collect(Index applied, SemanticLevel level, engine::WriteBatch& batch);
  void saved();

  bool has_all_names() const { return saved_.has_names; }
  bool has_all_deadlines() const { return saved_.has_deadlines; }
  // Whether the walk has records left, or its last rows are unsaved.
  bool walks() const { return !has_all_names() || !has_all_deadlines(); }
  // Walks over so many more records of the engine. Not between collect() and saved().
  Result<> walk(size_t records);

  DeadlineIndex deadlines, urgent_deadlines;
  Names names;
  KeyCounts counts;
  Gaps tombstones;  // among the records, without pages (tombstones.h)

 private:
  struct Progress {
    bool has_names = false, has_deadlines = false;
  };
  std::string progress_value(Index applied) const;
  Result<> drop_rows_of_older_programs();

  engine::Engine& engine_;
  const Descriptor& descriptor_;
  const size_t split_deadlines_;
  Progress now_, saving_, saved_;
  std::string cursor_;         // the record row at which the walk goes on; empty: the first
  engine::WriteBatch walked_;  // precedes the unsaved changes, which are newer
};

}  // namespace kahuna::partition
