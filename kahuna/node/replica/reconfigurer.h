// Changes the members of the groups that a loop leads to those that meta wants (cluster/membership.h).
#pragma once

#include <functional>
#include <map>
#include <vector>

#include "kahuna/node/cluster/membership.h"
#include "kahuna/node/replica/groups_part.h"
#include "kahuna/node/replica/placement.h"
#include "runtime/backoff.h"

namespace kahuna::node {

using EachPartition = std::function<void(const partition::Descriptor&)>;

class Reconfigurer : GroupsPart {
 public:
  explicit Reconfigurer(const GroupsPart& all) : GroupsPart(all) {}

  // The first members of every founded partition, sorted. Set them before any replica is added.
  void set_founders(std::vector<ReplicaId> founders) { founders_ = std::move(founders); }
  const std::vector<ReplicaId>& founders() const { return founders_; }
  // The members that are in force at the end of that state.
  raft::Configuration configuration_of(const partition::StateMachine& state, bool stateless) const;
  static void acquaint(Group& group, const std::vector<ReplicaId>& others);

  void place(PartitionId id, Placement placement);
  const Placement& placement_of(PartitionId id) const;
  // A resting replica has no state, no leader and no place here. It has no timer and is not listed.
  bool is_resting(const Group& group) const;
  // This node was removed, and receives no more placements. Groups without one move to these members.
  void reassign_to(Wanted successors);
  bool is_removed() const { return !unplaced_.wanted.voters.empty(); }
  void on_serving(Group& group);

  // Calls `each` for the partitions led here whose committed members lack `node`. It confirms leadership first,
  // because a deposed leader may know only older members.
  void find_without(NodeId node, EachPartition each);
  // False: the token is not of such a confirmation.
  bool on_confirmed(Token token, const Result<>& granted);

 private:
  struct Leaving {
    PartitionId group;
    NodeId node;
    EachPartition each;
  };
  struct Without {
    bool is_pending = false;
    Term confirmed;
  };

  void move_members_soon();
  void move_members();
  // True: it has taken a step.
  bool move_group(Group& group);
  bool does_without(const Group& group, NodeId node) const;

  std::vector<ReplicaId> founders_;
  std::map<PartitionId, Placement> placements_;
  Placement unplaced_;  // of all other partitions
  Timer timer_{*host_.clock};
  Backoff pace_{Duration::millis(20), Duration::seconds(1)};
  std::map<Token, Leaving> leaving_;  // confirmations in progress
  std::map<NodeId, std::map<PartitionId, Without>> without_;
};

}  // namespace kahuna::node
