// Writes the entries and votes of a loop's replicas to the journal, and compacts their logs.
//
// A refused append is retried every kStallRetry, in order. A log is compacted no further than the engine has
// flushed (G5 of groups.h).
#pragma once

#include <optional>

#include "kahuna/node/replica/groups_part.h"
#include "kahuna/node/replica/slow_disk.h"

namespace kahuna::node {

class LogWriter : GroupsPart {
 public:
  static constexpr Duration kStallRetry = Duration::millis(5);

  explicit LogWriter(const GroupsPart& all);
  ~LogWriter() { journal_.set_memory(nullptr); }

  void persist(Group& group, const raft::Persist& persist);
  // Retries refused appends, engine writes and applies after kStallRetry.
  void retry_soon();
  void retry_full_disk();
  // Makes the journal hold `position`, and no earlier entry that contradicts it. `held`: the replica's log
  // has the position. `in_place`: the journal keeps its later entries, and the position replaces one entry.
  void cut_journal(Group& group, raft::LogPosition position, bool held, bool in_place);
  void release_flushed();
  // Transfers leadership if this node's disk delays the group (slow_disk.h).
  void transfer_if_slow(Group& group);

 private:
  void on_persisted(PartitionId id, raft::WriteId write, Index last, Time began);
  void retry_stalled();
  // For journal::Memory.
  std::optional<raft::Entry> held(PartitionId id, Index index) const;
  Index releasable(const Group& group, uint64_t keep_bytes);

  Timer retry_timer_{*host_.clock};
  SlowDisk slow_disk_{options_.slow_disk};
};

}  // namespace kahuna::node
