// Hashes the state of a replica at one index, in slices, while the replica goes on applying entries.
// Replicas that have applied the same entries get the same hash.
//
//   HSH1 it covers the fields of StateMachine::digest(), and of the stored replies only the newest.
//        Earlier versions of keys are left out, since each replica drops them at its own time;
//   HSH2 the records add up in any order, so unsaved ones need no merge with the engine's rows;
//   HSH3 a change of the covered fields needs a new kStateHashVersion.
#pragma once

#include <memory>
#include <set>
#include <string>

#include "kahuna/partition/state/state_machine.h"

namespace kahuna::partition {

// The payload of the no-op entry that requests a hash.
inline constexpr std::string_view kStateHashVersion = "hash1";

class StateHash {
 public:
  // Null: the engine does not have the rows of a split or merge yet. It ends before the engine.
  static std::unique_ptr<StateHash> begin(StateMachine& machine);

  // Reads about so many bytes, and returns how many. Errors are the engine's.
  Result<size_t> advance(size_t bytes);
  bool is_done() const { return !view_; }
  uint64_t value() const { return sum_; }

 private:
  std::unique_ptr<engine::View> view_;
  std::string from_, to_;                       // the rows that are left
  std::set<std::string, std::less<>> unsaved_;  // positions whose rows are outdated
  uint64_t sum_ = 0;
};

}  // namespace kahuna::partition
