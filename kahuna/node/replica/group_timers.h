// One timer for the deadlines of all groups of a loop: elections, heartbeats and expiry. It also probes quiet
// groups (raft/quiescence.h).
#pragma once

#include <queue>
#include <vector>

#include "kahuna/node/replica/disk_policy.h"
#include "kahuna/node/replica/maintenance.h"
#include "kahuna/node/replica/options.h"
#include "kahuna/node/replica/state/group_table.h"
#include "kahuna/node/replica/state/placements.h"

namespace kahuna::node {

class GroupTimers {
 public:
  GroupTimers(Host& host, GroupTable& groups, const ReplicaOptions& options,
              const Placements& placements, const DiskPolicy& disk_policy, Maintenance& maintenance)
      : host_(host),
        groups_(groups),
        options_(options),
        placements_(placements),
        disk_policy_(disk_policy),
        maintenance_(maintenance) {}

  // Registers the group's deadline after a step. arm_timer() follows the last call of a pass.
  void arm(Group& group);
  void arm_timer();
  void arm_quiet_probe();

 private:
  static GroupDeadlines& own(Group& group) { return group.timers.own_; }
  Time deadline_of(const Group& group) const;
  Time next_due();
  void on_timer();
  bool defer_campaign(Group& group, Time now, size_t& begun);
  void probe_quiet();

  Host& host_;
  GroupTable& groups_;
  const ReplicaOptions& options_;
  const Placements& placements_;
  const DiskPolicy& disk_policy_;
  Maintenance& maintenance_;
  // A lazy heap of deadlines, each with the position of its group.
  using Due = std::pair<Time, size_t>;
  std::priority_queue<Due, std::vector<Due>, std::greater<>> due_;
  Timer timer_{*host_.clock}, probe_timer_{*host_.clock};
  Time campaign_slot_;     // the next campaign starts then, or later
  size_t probe_next_ = 0;  // a position in the table
};

}  // namespace kahuna::node
