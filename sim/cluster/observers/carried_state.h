// Checks that no part of a partition's state is lost on its way through a split, a merge or the
// engine. A client would notice such a loss only after a rare sequence of requests and faults.
//
//   CS1 the first token, the purged version and the last version do not fall in a split or merge;
//   CS2 a merge that leaves exactly-once records behind raises the floor;
//   CS3 a merged lock has the deadline of its first holder;
//   CS4 an intent that is saved and loaded has all its fields;
//   CS5 a merged key keeps the time that it had left, whatever downtime both partitions have counted.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "kahuna/partition/state/state_machine.h"

namespace kahuna::sim {

// Follows the replicas of one process. Its functions return a violation.
class CarriedState {
 public:
  using Violation = std::optional<std::string>;

  Violation on_apply(const raft::Entry& entry, partition::StateMachine& state);
  Violation on_load(partition::StateMachine& state) const;

 private:
  struct Marks {
    Revision first_token;
    Timestamp purged, version;
  };
  struct Frozen {
    Index index;
    size_t operations = 0;
  };
  static std::optional<Marks> marks_of(partition::StateMachine& state);
  static Violation check_marks(partition::StateMachine& state, const Marks& before);
  Violation check_merge(const raft::Entry& entry, partition::StateMachine& state) const;

  std::map<PartitionId, Marks> children_;  // those of their parents at the split
  std::map<PartitionId, Frozen> frozen_;
};

}  // namespace kahuna::sim
