// Keeps a full or stalled disk from harming the clients of a loop's groups.
//
//   DSK1 a leader hands over to a voter that answers and has a better disk. Among equal disks
//        leadership stays. Slow disks stall in turns, so a recent stall counts against a successor;
//   DSK2 a stalled replica campaigns last, and no read or watch waits at it unless it leads;
//   DSK3 a write that adds data needs a majority of voters with room. So the reserves of a majority
//        remain for all other entries;
//   DSK4 a stalled follower takes a bounded backlog, and gets no snapshot unless its leader stalls too.
//
// No safety property depends on these rules, so the health of a peer may be out of date.
#pragma once

#include <map>
#include <optional>

#include "kahuna/node/api/disk_health.h"
#include "kahuna/node/api/options.h"
#include "kahuna/node/replica/disk/disk_watch.h"
#include "kahuna/node/replica/disk/stall_detector.h"
#include "kahuna/node/replica/state/group_table.h"

namespace kahuna::node {

class DiskPolicy {
 public:
  DiskPolicy(Host& host, GroupTable& groups, NodeId self, const SharedOptions& options,
             const DiskWatch& disk, const StallDetector& stalls)
      : host_(host),
        groups_(groups),
        self_(self),
        options_(options),
        disk_(disk),
        stalls_(stalls) {}

  // Of the whole node, as the main loop reports it.
  DiskHealth health() const { return health_; }
  void set_health(DiskHealth health);
  DiskHealth health_of(NodeId node) const;
  void note_peer(NodeId peer, DiskHealth health);
  // Publishes a change of this loop's stall.
  void report_stall();

  // DSK1.
  std::optional<ReplicaId> better_leader(const Group& group) const;
  // DSK2.
  Duration campaign_delay() const {
    return health_.is_stalled ? options_.raft.election_timeout_max : Duration();
  }
  // DSK3, on a leader. `is_engine_behind`: no entry is applied until a batch is saved.
  Result<> admit(Group& group, const partition::Command& command, bool is_engine_behind);
  // DSK4.
  bool takes_entries(const Group& group) const;
  bool takes_snapshot(NodeId peer) const {
    return !health_of(peer).is_stalled || has_stalled_recently(self_);
  }

 private:
  bool has_stalled_recently(NodeId node) const;
  Result<> check_room(Group& group, const partition::Command& command, bool is_engine_behind);
  bool answers(const Group& group, ReplicaId voter) const;
  bool lacks_room(const Group& group) const;

  Host& host_;
  GroupTable& groups_;
  const NodeId self_;
  const SharedOptions& options_;
  const DiskWatch& disk_;
  const StallDetector& stalls_;
  DiskHealth health_;
  std::map<NodeId, DiskHealth> unhealthy_peers_;
  std::map<NodeId, Time> stalled_at_;  // the last time
  DiskStall::Level loop_stall_ = DiskStall::Level::kNone;
};

}  // namespace kahuna::node
