// The background work of a loop's replicas: expiry, log time stamps, derived rows and abandoned transactions.
//
// A stamp is an expiry entry without keys, which records the leader's log time (L4 and L5 of partition/format/log_time.h).
// It writes nothing, so it needs no timestamp and delays no read.
#pragma once

#include <deque>

#include "kahuna/engine/engine.h"
#include "kahuna/node/api/options.h"
#include "kahuna/node/expiry/expiry_pace.h"
#include "kahuna/node/expiry/timestamp_history.h"
#include "kahuna/node/replica/disk/disk_reads.h"
#include "kahuna/node/replica/proposer.h"
#include "kahuna/node/replica/state/group_table.h"
#include "kahuna/node/replica/state_saver.h"

namespace kahuna::node {

class Maintenance {
 public:
  Maintenance(Host& host, GroupTable& groups, const GroupHooks& hooks, const engine::Engine& engine,
              const SharedOptions& options, DiskReads& disk_reads, ExpiryPace& pace,
              Proposer& proposer, StateSaver& saver)
      : host_(host),
        groups_(groups),
        hooks_(hooks),
        engine_(engine),
        options_(options),
        disk_reads_(disk_reads),
        pace_(pace),
        proposer_(proposer),
        saver_(saver) {}

  // On a leader that is new, or has a new range.
  void reload_deadlines(Group& group);
  // On a leader.
  void on_applied(Group& group, Index entry);
  // Sets Deadlines::expires_at to the time of the next expiry or stamp. GroupTimers calls expire() then.
  void arm_expiry(Group& group);
  void expire(Group& group);

  // --- for reads that meet due keys (../expiry/README.md) ---
  // Their deadlines, and `now`, are in key time.
  // The timestamp was issued by now.
  void on_timestamp(Timestamp timestamp) {
    if (!history_.knows(timestamp)) history_.add(timestamp, host_.clock->now());
  }
  // False: a read at that timestamp shows no key that was due when the timestamp was issued.
  bool may_show_due_keys(PartitionId id, Timestamp at);
  // The due mark (txn/due_keys.h) of a deadline that has passed; never 0.
  Timestamp due_mark(PartitionId id, LogTime deadline);
  // False: the expiry of a key with that deadline is applied or proposed, or needless.
  bool is_scheduled(PartitionId id, LogTime deadline);
  // As Expiry::all_due().
  std::optional<std::vector<partition::Mortal>> all_due_keys(PartitionId id, LogTime now);

  // Builds derived rows (partition/indexes/derived.h) and loads deadlines, in small steps.
  void work_soon();
  // These scans would take the processor from the election of a split's child.
  void postpone_work();
  // Publishes the transactions whose coordinators seem to have failed, and the frozen partitions.
  void check_transactions_soon();
  void publish_frozen(const Group& group);

 private:
  static Deadlines& own(Group& group) { return group.leadership->deadlines.own_; }
  Expiry::IsHeld held_keys(const Group& group) const;
  // Gives the waiting groups their steps, at the pace of ExpiryPace.
  void take_steps();
  // Names the due urgent deadlines, and up to so many others.
  void propose_expiry(Group& group, size_t keys_max);
  // When the deadline has passed; never, if it is 0.
  Time time_after(Group& group, LogTime deadline);
  Time next_stamp_at(Group& group);
  Time next_stamp_for_deadlines(Group& group);
  bool stamp_if_due(Group& group);
  void work();
  // False: the group has more of that work.
  bool derive(Group& group);
  bool load_deadlines(Group& group);
  // Runs a step that may miss the caches. False: it has to be repeated, or has failed.
  template <class Step>
  bool attempt(Step step);
  void check_transactions();

  Host& host_;
  GroupTable& groups_;
  const GroupHooks& hooks_;
  const engine::Engine& engine_;
  const SharedOptions& options_;
  DiskReads& disk_reads_;
  ExpiryPace& pace_;
  Proposer& proposer_;
  StateSaver& saver_;
  Timer work_timer_{*host_.clock}, transactions_timer_{*host_.clock};
  TimestampHistory history_;
  std::deque<Group*> awaiting_step_;
  Timer step_timer_{*host_.clock};
  bool is_fetching_ = false;
  uint8_t misses_ = 0;
};

}  // namespace kahuna::node
