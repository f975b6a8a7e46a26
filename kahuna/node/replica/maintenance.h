// The background work of a loop's replicas: expiry, log time stamps, derived rows and abandoned transactions.
//
// A stamp is an expiry entry without keys, which records the leader's log time (L4 and L5 of partition/log_time.h).
// It writes nothing, so it needs no timestamp and delays no read.
#pragma once

#include "kahuna/node/memory/expiry_pace.h"
#include "kahuna/node/replica/groups_part.h"

namespace kahuna::node {

class Maintenance : GroupsPart {
 public:
  explicit Maintenance(const GroupsPart& all) : GroupsPart(all) {}

  ExpiryPace pace;
  // Sets Group::expires_at to the time of the next expiry or stamp. GroupTimers calls expire() then.
  void arm_expiry(Group& group);
  void expire(Group& group);
  // False: the log has refused the stamp.
  bool stamp(Group& group);

  // Builds derived rows (partition/derived.h) and loads deadlines, in small steps.
  void work_soon();
  // These scans would take the processor from the election of a split's child.
  void postpone_work();
  // The cache of keys gets the memory that the exactly-once records leave.
  void size_cache();
  // Publishes the transactions whose coordinators seem to have failed, and the frozen partitions.
  void check_transactions_soon();

 private:
  Time next_stamp_at(Group& group);
  bool stamp_if_due(Group& group);
  void work();
  // False: the group has more of that work.
  bool derive(Group& group);
  bool load_deadlines(Group& group);
  // Runs a step that may miss the caches. False: it has to be repeated, or has failed.
  template <class Step>
  bool attempt(Step step);
  void check_transactions();

  Timer work_timer_{*host_.clock}, transactions_timer_{*host_.clock};
  bool is_fetching_ = false;
  uint8_t misses_ = 0;
};

}  // namespace kahuna::node
