// A plan in progress: the steps so far, and the members' load afterwards. Private to this folder.
#pragma once

#include <map>
#include <set>

#include "kahuna/placement/plan.h"

namespace kahuna::placement {

class Draft {
 public:
  // Both outlive it.
  Draft(const View& its_view, const Policy& its_policy);

  const Member* member(NodeId id) const;  // null: it was removed
  std::string names(const Nodes& nodes) const;
  // How many others of `nodes` share the zone of `member`.
  size_t zone_mates(const Member& member, const Nodes& nodes) const;

  // A replica weighs its bytes and a padding. The padding prevails while there is little data.
  uint64_t weight(const Partition& partition) const {
    return partition.is_meta() ? 0 : partition.bytes + padding_;
  }
  uint64_t mean_weight() const { return mean_weight_; }
  uint64_t load(NodeId id) const { return loads_.at(id); }
  // The number of partitions with replicas on both members, and its mean over all pairs.
  int64_t shared(NodeId one, NodeId other) const;
  int64_t mean_shared() const;
  // The sum of shared() between `node` and the others of `nodes`.
  int64_t overlap(NodeId node, const Nodes& nodes) const;

  bool is_free(const Partition& partition) const {
    return partition.is_steady() && !taken_.contains(partition.id);
  }
  bool has_moves() const { return light_moves_ > 0 || !copies_.empty(); }
  // Neither the partition's leader nor that member is busy with another copy (PL2).
  bool may_copy(const Partition& partition, NodeId to) const;
  bool has_in_place_steps() const { return in_place_steps_ > 0; }

  // The partition's ephemeral keys fit into a hand-over and into that member, with a margin (PL8).
  bool has_room(const Partition& partition, const Member& to) const;

  // Each of these adds a step, or returns false because too much is under way.
  // With `on_all`, the record names no members.
  bool place(const Partition& partition, const Nodes& nodes, std::string reason,
             bool on_all = false);
  bool send(Step step);
  // A hand-over that keeps all ephemeral keys. Needs has_room().
  bool lead(const Partition& partition, const Member& to, const std::string& cause);
  // No further step touches the partition.
  void take(const Partition& partition) { taken_.insert(partition.id); }

  const View& view;
  const Policy& policy;
  std::vector<Step> steps;
  std::set<PartitionId> in_repair;  // these need other replicas, now or when their turn comes

 private:
  struct Copy {
    PartitionId partition;
    NodeId from, to;
  };
  void note_move(const Partition& partition, const Nodes& nodes);
  void count_ephemeral_bytes();
  void count_pairs(const Nodes& nodes, int64_t change);

  std::map<std::pair<NodeId, NodeId>, int64_t> shared_;  // the lower id first
  std::vector<Copy> copies_;
  std::map<NodeId, const Member*> members_;
  std::map<NodeId, uint64_t> loads_;
  std::map<NodeId, uint64_t> ephemeral_bytes_;  // with those that may be on their way
  std::set<PartitionId> taken_;
  uint64_t padding_ = 1, mean_weight_ = 1;
  size_t light_moves_ = 0, in_place_steps_ = 0, splits_ = 0;
};

inline bool is_open(const Member& member) {
  return member.presence == Presence::kUp && member.takes_replicas && !member.drained;
}

inline bool may_lead(const Member& member) {
  return is_open(member) && !member.has_slow_disk;
}

// Beyond so many partitions per member, only leaders in use move. So thousands of quiet groups
// stay quiet.
inline bool leader_matters(const View& view, const Partition& partition) {
  constexpr size_t kFewPerMember = 128;
  return !partition.is_meta() && (view.partitions.size() <= kFewPerMember * view.members.size() ||
                                  partition.requests_per_second > 0);
}

// The stages of a plan. repair() returns whether all partitions were in place.
bool repair(Draft& draft);
void resize(Draft& draft);
void gather_leaders(Draft& draft);
void drain_leaders(Draft& draft);
void balance_replicas(Draft& draft);
void balance_leaders(Draft& draft);

}  // namespace kahuna::placement
