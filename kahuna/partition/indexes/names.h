// The names of a partition's keys, in order. Records lie in the order of their hashes, and a deleted key keeps its
// record for a day. So listings go by these rows, from which a key leaves when it dies.
//
// A name is a key's position with one byte, its *slot*, in place of the hash. The slot is the hash's first four bits.
// The rows name no partition: the replicas of a node share them, and a split or a merge rewrites none.
//
//   NAM1 every live key has a row among the live names, or a recent change here. A row of the present
//        *epoch* is exact. Each rebuild begins a new epoch, so a reader checks the record of any other row;
//   NAM2 every key that has died above the horizon has a row among the dead names, or a recent change here;
//   NAM3 the recent changes hold every creation and deletion above floor(), and all unsaved ones. So a read at a
//        recent snapshot looks at no dead name in the engine.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/engine/engine.h"
#include "kahuna/partition/format/types.h"
#include "kahuna/partition/indexes/gaps.h"
#include "kahuna/partition/indexes/head_pool.h"
#include "runtime/lazy_deque.h"

namespace kahuna::partition {

// A name without its slot, or a bound between such names. They order as their keys do.
std::string_view name_in(std::string_view position);
std::string name_bound(std::string_view key);
// Whether a listing of all keys shows this one. It hides locks, sequences and keyspaces.
bool is_listed(std::string_view position);

// The rows of the slots that the partition has to itself.
std::vector<engine::RowRange> name_rows_of(const Descriptor& descriptor);
// One step of removing the partition's other names, while the engine has its records. `cursor` is empty at first.
// True: another step follows.
Result<bool> remove_shared_names(engine::Engine& engine, const Descriptor& descriptor,
                                 std::string& cursor, engine::WriteBatch& batch);

class Names {
 public:
  // Both outlive it. It keeps the recent saved changes, and up to `kept_min` old ones (names.cc).
  Names(engine::Engine& engine, const Descriptor& descriptor, size_t kept_min)
      : engine_(engine), descriptor_(descriptor), kept_min_(kept_min) {}

  // The rows that a reader may trust (NAM1). A merge brings positions whose rows may be stale in the same epoch.
  struct Trust {
    uint64_t epoch = 0;
    std::string end;  // of the positions; empty: none
  };
  Trust trust;

  // Adds the rows of a key's newest record.
  void put(std::string_view position, const Head& head, engine::WriteBatch& batch) const;
  // The position is that of a key.
  void on_write(std::string_view position, const Head& before, const Head& after, LogTime now);
  // Keys have come, whose changes up to that version are unknown.
  void raise_floor(Timestamp version);
  Timestamp floor() const { return floor_; }
  void collect(engine::WriteBatch& batch);
  void saved();

  struct Search {
    std::string from, to;  // bounds of names; `to` empty: none
    Timestamp at = kLatest;
    size_t limit = 1;
    std::string_view space_start = {};  // if given, other spaces may be left out
  };
  struct Key {
    std::string position;
    // If set, the engine's newest record is alive, and has been since that version.
    std::optional<Timestamp> since = {};
    // If not -1, that write is still the newest. Later writes leave the row alone, so they cost nothing here.
    Revision revision = {};
  };
  struct Found {
    std::vector<Key> keys;            // ascending by name; at most `limit`
    std::optional<std::string> next;  // the name at which the search ended early
  };
  // The keys of this partition that may exist at that time.
  Result<Found> find(const Search& search);

  // The listed keys in the range that were created after `at`, less those that were deleted. at >= floor().
  int64_t growth_since(const PositionRange& range, Timestamp at) const;
  // Whether a key of the prefix range was created or deleted in (since, until]. None: the recent
  // changes do not reach back so far.
  std::optional<bool> has_changes(const PositionRange& prefix, Timestamp since,
                                  Timestamp until) const;
  // Turns the present counts of the databases (key_counts.h) into those at that time. at >= floor().
  void undo_growth(Timestamp at, std::vector<int64_t>& databases) const;
  // An odd version. No creation or deletion up to `at` has a higher odd one.
  Timestamp newest_drawn(Timestamp at) const;

 private:
  enum class What : uint8_t { kCreated, kUpdated, kDeleted, kEvicted, kForgotten };
  struct Change {
    std::string position;
    Timestamp version;
    Revision revision;  // as in Key
    LogTime time;
    What what;
    bool is_of_redis = false;  // of a creation or a deletion
  };
  class Candidates;
  void put(const Change& change, engine::WriteBatch& batch) const;
  Key key_of_row(std::string position, std::string_view value) const;
  Result<> find_live(uint8_t slot, Candidates& candidates);
  Result<> find_dead(uint8_t slot, Candidates& candidates);

  engine::Engine& engine_;
  const Descriptor& descriptor_;
  const size_t kept_min_;
  LazyDeque<Change> recent_;         // in log order
  size_t saving_ = 0, unsaved_ = 0;  // the last ones of recent_
  Timestamp floor_, newest_;         // newest_: of all changes
  Timestamp redis_floor_;            // as floor_, for the listed keys of Redis alone
  Gaps gaps_;                        // among the engine's live names
};

}  // namespace kahuna::partition
