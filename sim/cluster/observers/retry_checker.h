// Checks that a merge keeps request ids and receipts valid. Clients cannot tell whether `too-old`
// was due, so this checker follows the replicas of one process.
//
//   RC1 a merge raises the floor above those of both sides only if the table or the entry is full;
//   RC2 the merged partition has the reply of each carried operation above its floor.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "kahuna/partition/state/state_machine.h"

namespace kahuna::sim {

class RetryChecker {
 public:
  // The limits of a partition's exactly-once records, and of the body of a merge.
  RetryChecker(size_t records_max, size_t body_bytes_max)
      : records_max_(records_max), body_bytes_max_(body_bytes_max) {}

  // After each entry. Returns a violation.
  std::optional<std::string> on_apply(const raft::Entry& entry,
                                      const partition::StateMachine& state);

 private:
  struct Applied {
    Index index;
    Watermark floor;
  };
  const size_t records_max_, body_bytes_max_;
  std::map<PartitionId, Applied> applied_;
};

}  // namespace kahuna::sim
