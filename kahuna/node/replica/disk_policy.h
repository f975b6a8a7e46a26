// Keeps a full or stalled disk from harming the clients of a loop's groups.
//
//   DSK1 a leader hands over to a voter that answers and has a better disk. Among equal disks
//        leadership stays;
//   DSK2 a stalled replica campaigns last, and no read or watch waits at it unless it leads;
//   DSK3 a write that adds data needs a majority of voters with room. So the reserves of a majority
//        remain for all other entries;
//   DSK4 a stalled follower takes a bounded backlog, and gets no snapshot.
//
// No safety property depends on these rules, so the health of a peer may be out of date.
#pragma once

#include <map>
#include <optional>

#include "kahuna/node/api/disk_health.h"
#include "kahuna/node/replica/groups_part.h"

namespace kahuna::node {

class DiskPolicy : GroupsPart {
 public:
  explicit DiskPolicy(const GroupsPart& all) : GroupsPart(all) {}

  // Of the whole node, as the main loop reports it.
  DiskHealth health() const { return health_; }
  void set_health(DiskHealth health);
  DiskHealth health_of(NodeId node) const;
  void note_peer(NodeId peer, DiskHealth health);
  // Publishes a change of this loop's stall.
  void report_stall();

  // DSK1 and DSK2.
  void after_step(Group& group) {
    if (health_.rank() != 0) give_way(group);
  }
  Duration campaign_delay() const {
    return health_.is_stalled ? options_.raft.election_timeout_max : Duration();
  }
  // DSK3, on a leader.
  Result<> admit(Group& group, const partition::Command& command);
  // DSK4.
  bool takes_entries(const Group& group) const;

 private:
  void give_way(Group& group);
  bool answers(const Group& group, ReplicaId voter) const;
  std::optional<ReplicaId> better_leader(const Group& group) const;
  bool lacks_room(const Group& group) const;

  DiskHealth health_;
  std::map<NodeId, DiskHealth> unhealthy_peers_;
  std::map<PartitionId, Time> next_transfer_;  // while the disk is unhealthy
  bool is_loop_stalled_ = false;
};

}  // namespace kahuna::node
