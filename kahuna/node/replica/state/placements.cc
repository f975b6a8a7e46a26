#include "kahuna/node/replica/state/placements.h"

namespace kahuna::node {

const Placement& Placements::of(PartitionId id) const {
  const auto found = placements_.find(id);
  return found == placements_.end() ? unplaced_ : found->second;
}

bool Placements::is_resting(const Group& group) const {
  return !group.claim && !group.replica.leader() && !of(group.id).wanted.has(self_);
}

// A replica without a state does not guess its members. Its log may name later configurations.
raft::Configuration Placements::configuration_of(const partition::StateMachine& state,
                                                 bool stateless) const {
  if (stateless) return {};
  auto members = raft::decode_configuration(as_bytes(state.members()));
  return members ? *members : raft::Configuration{founders_, {}, {}};
}

// Only this list lets a replica without a configuration find a quiet leader.
void Placements::acquaint(Group& group, const std::vector<ReplicaId>& others) {
  if (!group.replica.configuration().known()) group.replica.acquaint(others);
}

// Until meta records the child, only this log may be able to rebuild the child's state. So the log and the
// members stay. A removed node does not wait, because it receives no updates from meta.
bool Placements::awaits_child(const Group& group) const {
  const partition::Descriptor& own = group.state.descriptor();
  if (own.generation == 1 || own.end.empty() || !successors().voters.empty()) return false;
  const auto& recorded = of(group.id).recorded;
  return !recorded || (recorded->generation <= own.generation && recorded->contains(own.end));
}

}  // namespace kahuna::node
