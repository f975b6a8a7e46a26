// Makes one state of the survivors' replicas, which end at different moments.
//
//   STL1 each position comes from the replica with the latest descriptor and the latest log;
//   STL2 an intent becomes a record if some survivor knows of its commit. All others are dropped;
//   STL3 a committed transaction is *partial* if a replica lacks one of its writes. A range is
//        *behind* if it lacks one, holds a dropped intent, or lies only on nodes that stopped early.
//        A commit after such a range's end counts as partial too, unless its trace shows it whole;
//   STL4 all keys and leases go back to the *cut*, just before the first partial transaction. So
//        no later write builds on that one. The other records stay, so no token or number repeats;
//   STL5 the cut lies within a reach of the last write. Earlier partial transactions are named.
#pragma once

#include <map>
#include <set>
#include <vector>

#include "kahuna/backup/recovery/surviving_store.h"
#include "kahuna/backup/restored_state.h"

namespace kahuna::backup {

// Failures leave lags far below it.
inline constexpr Duration kShortReach = Duration::seconds(10);
enum class CutReach : uint8_t {
  kNone,
  kShort,
  kHistory  // as far back as the keys can be read
};

struct Settled {
  static constexpr size_t kPartialKeysMax = 1000;

  uint64_t committed_intents = 0, dropped_intents = 0;
  Timestamp cut = kLatest;
  uint64_t undone_records = 0;  // STL4; copy() counts them
  // STL5.
  std::set<std::string> partial_keys;
  Timestamp partial_since = kLatest;
  bool has_history = true;  // a further reach would undo these too
};

class Settlement {
 public:
  using Replica = SurvivingStore::Replica;
  using AddPage = std::function<Result<>(const partition::DumpPage&,
                                         const partition::DumpPage::Records&, PageTime)>;

  // The stores have replayed their logs. They and the traces outlive it.
  Settlement(const std::vector<SurvivingStore*>& stores, Traces& traces);

  // The ranges that no survivor has. A transaction keeps its writes outside them.
  std::vector<partition::PositionRange> lost() const;
  // Call it once.
  Result<> settle(CutReach reach);
  // Whether the range of one of its replicas lacks a write of a transaction.
  bool is_lagging(const SurvivingStore& store) const { return lagging_.contains(&store); }
  // Gives all records, and returns the latest time that a survivor knows.
  Result<Timestamp> copy(const AddPage& add);
  const Settled& settled() const { return settled_; }

 private:
  struct Range {
    partition::Descriptor bounds;
    Replica* replica = nullptr;  // null: it is lost
  };

  Replica* owner_of(const std::string& position) const;
  void find_commit(Trace& trace) const;
  void check_writes(const Trace& trace);
  Result<> check_untraced(const Range& range);
  void note_partial(Timestamp commit, std::string_view position);
  void name_partial(Timestamp since, std::string_view position);
  Result<> resolve_intents(const Range& range);
  Result<Timestamp> copy_range(const Range& range, const AddPage& add);

  Traces& traces_;
  std::map<std::string, Range> ranges_;  // by start
  Timestamp newest_, horizon_, earliest_cut_;
  Timestamp behind_since_ = kLatest;  // STL3: the earliest end of a range that is behind
  std::set<std::pair<Timestamp, std::string_view>> checked_;  // writes; views into the traces
  std::set<const SurvivingStore*> lagging_;
  Settled settled_;
};

}  // namespace kahuna::backup
