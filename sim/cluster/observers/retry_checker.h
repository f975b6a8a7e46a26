// Checks that partitions keep request ids and receipts valid. Clients cannot tell whether `too-old`
// was due, so this checker follows the replicas of one process.
//
//   RTC1 a merge raises the floor above those of both sides only if the table or the entry is full;
//   RTC2 the merged partition has the reply of each carried operation above its floor;
//   RTC3 no other entry raises the floor past a recent reply.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <string>

#include "kahuna/partition/state/state_machine.h"

namespace kahuna::sim {

class RetryChecker {
 public:
  // The limits of a partition's exactly-once records, and of the body of a merge.
  RetryChecker(size_t records_max, uint64_t kept_ms, size_t body_bytes_max)
      : records_max_(records_max), body_bytes_max_(body_bytes_max), kept_ms_(kept_ms) {}

  // After each entry. Returns a violation.
  std::optional<std::string> on_apply(const raft::Entry& entry,
                                      const partition::StateMachine& state);

 private:
  struct Applied {
    Index index;
    Watermark floor, last;
  };
  std::optional<std::string> check_recent(const partition::StateMachine& state,
                                          const Applied& before);

  const size_t records_max_, body_bytes_max_;
  const uint64_t kept_ms_;
  std::map<PartitionId, std::deque<std::pair<LogTime, Watermark>>> recent_;
  std::map<PartitionId, Applied> applied_;
};

}  // namespace kahuna::sim
