// Reports the logs and states of which the disk has lost a part. Raft repairs them (kahuna/raft/repair.h).
#pragma once

#include "kahuna/node/api/options.h"
#include "kahuna/node/replica/state/group_table.h"
#include "kahuna/node/replica/state/placements.h"
#include "kahuna/node/replica/state/replica_status.h"

namespace kahuna::node {

class DamageReports {
 public:
  DamageReports(Host& host, GroupTable& groups, const SharedOptions& options,
                const Placements& placements)
      : host_(host), groups_(groups), options_(options), placements_(placements) {}

  // These three run at a start.
  void on_recovered(Group& group, std::string place, bool is_state_lost);
  void report_damage(Group& group);
  void report_garbled_write();

  void after_step(Group& group) {
    if (group.damage->faulty || group.damage->state_lost) look_at(group);
  }
  // The replica has a state again, or needs none.
  static void forget_lost_state(Group& group) {
    if (std::exchange(own(group).state_lost, false)) own(group).is_stop_reported = false;
  }
  std::vector<Damage> damaged() const;

 private:
  static DamageState& own(Group& group) { return group.damage.own_; }
  void look_at(Group& group);
  void report_repaired(Group& group);

  Host& host_;
  GroupTable& groups_;
  const SharedOptions& options_;
  const Placements& placements_;
};

}  // namespace kahuna::node
