// One timer for the deadlines of all groups of a loop: elections, heartbeats and expiry. It also wakes quiet
// groups (raft/quiescence.h).
#pragma once

#include <queue>
#include <vector>

#include "kahuna/node/replica/groups_part.h"

namespace kahuna::node {

class GroupTimers : GroupsPart {
 public:
  explicit GroupTimers(const GroupsPart& all) : GroupsPart(all) {}

  // Registers the group's deadline after a step. arm_timer() follows the last call of a pass.
  void arm(Group& group);
  void arm_timer();
  void wake(Group& group);
  void arm_quiet_probe();

 private:
  Time deadline_of(const Group& group) const;
  Time next_due();
  void on_timer();
  bool defer_campaign(Group& group, Time now, size_t& begun);
  void probe_quiet();

  // A lazy heap of deadlines, each with the position of its group.
  using Due = std::pair<Time, size_t>;
  std::priority_queue<Due, std::vector<Due>, std::greater<>> due_;
  Timer timer_{*host_.clock}, probe_timer_{*host_.clock};
  Time campaign_slot_;     // the next campaign starts then, or later
  size_t probe_next_ = 0;  // a position in the table
};

}  // namespace kahuna::node
