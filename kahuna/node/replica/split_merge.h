// Drives the splits and merges of a loop's replicas (partition/reshape.h has their log entries).
//
// The leader saves its state first, so that little is left to save before the child's first reply. Then it writes
// its ephemeral store to the log, and proposes the entry. Every replica saves the entry's effect at once, and
// publishes SplitSaved. ReplicaLifecycle then opens the child on the loop of its id.
#pragma once

#include "kahuna/node/replica/groups_part.h"

namespace kahuna::node {

// The error of a frozen partition.
inline Error being_merged() {
  return {ErrorCode::kWrongPartition, "the partition is being merged; try again in a moment"};
}

class SplitMerge : GroupsPart {
 public:
  explicit SplitMerge(const GroupsPart& all) : GroupsPart(all) {}

  // On the leader. `command` is a split, a freeze or an absorb.
  Result<> begin(Group& group, const partition::Command& command, Token token);
  void end(Group& group, Result<> proposed);
  bool awaits_child(const Group& group) const;
  // Precedes the read of a frozen partition's content. kUnavailable: its events are being flushed.
  Result<> flush_before_merge(PartitionId id);

  // On every replica. False: the entry that leads to `next` must wait until that range is free on this node.
  bool may_apply(Group& group, const partition::Descriptor& next);
  void on_applied(Group& group, uint64_t generation_before, bool was_frozen);
  void on_state_saved(Group& group);
  void publish_frozen(const Group& group);
  void recover_splits(Group& group);
  // Such a replica keeps its state until the child has its own.
  static bool has_unfinished_split(const Group& group);

 private:
  Result<> may_begin(Group& group, const partition::Command& command);
  Result<> choose_boundary(Group& group, partition::Command& command);
  void propose_when_saved(Group& group);
};

}  // namespace kahuna::node
