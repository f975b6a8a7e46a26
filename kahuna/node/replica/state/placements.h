// A loop's copy of the members that meta wants for each partition.
#pragma once

#include "kahuna/node/replica/state/group.h"
#include "kahuna/node/replica/state/placement.h"

namespace kahuna::node {

class Placements {
 public:
  explicit Placements(NodeId self) : self_(self) {}

  // The first members of every founded partition, sorted. Set them before any replica is added.
  void set_founders(std::vector<ReplicaId> founders) { founders_ = std::move(founders); }
  const std::vector<ReplicaId>& founders() const { return founders_; }
  // The members that are in force at the end of that state.
  raft::Configuration configuration_of(const partition::StateMachine& state, bool stateless) const;
  static void acquaint(Group& group, const std::vector<ReplicaId>& others);

  // An absorbed partition stays so.
  void set(PartitionId id, Placement placement) {
    if (Placement& known = placements_[id]; !known.absorbed) known = std::move(placement);
  }
  bool has(PartitionId id) const { return placements_.contains(id); }
  const Placement& of(PartitionId id) const;
  // This node was removed, and receives no more placements. Groups without one move to these members.
  void set_successors(Wanted successors) { unplaced_.wanted = std::move(successors); }
  const Wanted& successors() const { return unplaced_.wanted; }

  // A resting replica has no state, no leader and no place here. It has no timer and is not listed.
  bool is_resting(const Group& group) const;
  bool awaits_child(const Group& group) const;

 private:
  const NodeId self_;
  std::vector<ReplicaId> founders_;
  std::map<PartitionId, Placement> placements_;
  Placement unplaced_;  // of all other partitions
};

}  // namespace kahuna::node
