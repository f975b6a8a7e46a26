// Adds replicas to a loop, and vacates them.
//
// A replica is added at the start, by the first message for it, or by a split of its parent. A vacated replica
// loses its rows, but the journal keeps its vote and the end of its log. So a node never forgets a promise, and a
// replica that returns is the same one without a state.
#pragma once

#include <memory>
#include <string>

#include "kahuna/node/replica/groups_part.h"
#include "kahuna/node/replica/range_owners.h"

namespace kahuna::node {

class ReplicaLifecycle : GroupsPart {
 public:
  ReplicaLifecycle(const GroupsPart& all, std::shared_ptr<RangeOwners> range_owners)
      : GroupsPart(all), range_owners_(std::move(range_owners)) {}

  // Adds a replica with its recovered log. Only a founder's replica starts with a state. `alone`: no other node
  // has this node's data. `promise`: the longest lease that it may have granted. Generation 0: the range is unknown.
  Result<> add(const partition::Descriptor& descriptor, bool alone, Duration promise,
               journal::RecoveredGroup found);
  Group& find_or_add(PartitionId id);
  void open_child(SplitSaved saved);
  Result<partition::StateMachine> open_state(const partition::Descriptor& descriptor,
                                             const partition::OperationTable* inherited = nullptr);
  void begin_without_state(Group& group);
  // Reserves the range for this replica (range_owners.h). `outdated`: a later partition owns a part of it.
  bool claim(Group& group, const partition::Descriptor& descriptor, bool* outdated = nullptr);
  RangeOwners& range_owners() { return *range_owners_; }

  // Vacates the replica if `members`, committed at `at`, lack it and it knows no later entry.
  void dismiss(PartitionId id, const std::string& members, raft::LogPosition at);
  // A busy replica stays for now, and the balancer repeats the call.
  void vacate(Group& group);
  // The engine has removed the rows.
  void vacated(Group& group);

 private:
  void report_lost_state(Group& group);

  const std::shared_ptr<RangeOwners> range_owners_;
};

}  // namespace kahuna::node
