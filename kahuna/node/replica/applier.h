// Applies committed entries to the state machines, in the order of the log.
#pragma once

#include <span>
#include <vector>

#include "kahuna/node/replica/disk/disk_reads.h"
#include "kahuna/node/replica/options.h"
#include "kahuna/node/replica/state/group_table.h"

namespace kahuna::node {

class Applier {
 public:
  // The state before an entry.
  struct Before {
    size_t unsaved_entries = 0, unsaved_bytes = 0;
    uint64_t generation = 0;
    bool is_frozen = false;
  };
  class Listener {
   public:
    virtual ~Listener() = default;
    // False: entries wait for apply_stalled().
    virtual bool has_room() const = 0;
    virtual void on_applied(Group& group, const raft::Entry& entry, const partition::Reply& reply,
                            const Before& before) = 0;
    // Follows each run of entries.
    virtual void on_unsaved(Group& group) = 0;
    // These two request apply_stalled(), later and at once.
    virtual void on_range_in_use() = 0;
    virtual void on_keys_fetched() = 0;
  };

  Applier(Host& host, GroupTable& groups, const ReplicaOptions& options, DiskReads& disk_reads,
          Listener& listener)
      : host_(host),
        groups_(groups),
        options_(options),
        disk_reads_(disk_reads),
        listener_(listener) {}

  // Takes newly committed entries. A follower defers commands for Options::follower_apply_delay.
  void take(Group& group, std::vector<raft::Entry>& entries);
  // Entries stall in the group while too much state is unsaved, while their keys are read from the disk, or
  // while a split's range is not free.
  // True: it has tried them again, and finish() must follow.
  bool apply_stalled();
  void apply_deferred();
  // Ends a pass: reports the applied index to Raft and calls `each`, for every group that has advanced.
  void finish(std::invocable<Group&> auto each) {
    std::vector<Group*> groups = std::exchange(applied_, {});
    for (Group* group : groups) {
      group->replica.applied(group->applied());
      each(*group);
    }
    use_again(applied_, groups);
  }

  // The state is discarded, and later replaced by that at `applied`.
  static void discard(Group& group) { own(group).waiting.clear(); }
  static void restart(Group& group, Index applied) { own(group).applied = applied; }

 private:
  static ApplyState& own(Group& group) { return group.apply.own_; }
  void apply(Group& group, std::vector<raft::Entry>& entries);
  bool may_defer(Group& group, const std::vector<raft::Entry>& entries);
  void apply_waiting(Group& group);
  // Returns how many of the first entries have their keys in memory; 0: workers fetch them.
  size_t prefetch(Group& group, std::span<const raft::Entry> entries);
  // False: the entry must wait.
  bool apply_one(Group& group, const raft::Entry& entry);

  Host& host_;
  GroupTable& groups_;
  const ReplicaOptions& options_;
  DiskReads& disk_reads_;
  Listener& listener_;
  std::vector<Group*> applied_;   // groups that applied entries in this pass
  std::vector<Group*> deferred_;  // followers whose entries wait for the timer
  Timer deferred_timer_{*host_.clock};
  bool apply_stalled_ = false;  // some group has stalled entries
};

}  // namespace kahuna::node
