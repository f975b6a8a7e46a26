// Applies committed entries to the state machines, and then releases the replies to their writes (G1 of groups.h).
#pragma once

#include <span>
#include <vector>

#include "kahuna/node/replica/groups_part.h"

namespace kahuna::node {

class Applier : GroupsPart {
 public:
  explicit Applier(const GroupsPart& all) : GroupsPart(all) {}

  // Takes newly committed entries. A follower defers commands for Options::follower_apply_delay.
  void take(Group& group, std::vector<raft::Entry>& entries);
  // Entries stall in the group while too much state is unsaved, while their keys are read from the disk, or
  // while a split's range is not free.
  void apply(Group& group, std::vector<raft::Entry>& entries);
  void apply_stalled();
  void apply_deferred();
  // Ends a pass: releases reads, replies and watch events.
  void finish_applied();
  bool owes_replies() const { return !answers_.empty(); }

 private:
  struct Answer {
    Token token;
    partition::Reply reply;
  };

  bool may_defer(Group& group, const std::vector<raft::Entry>& entries);
  void apply_waiting(Group& group);
  // Returns how many of the first entries have their keys in memory; 0: workers fetch them.
  size_t prefetch(Group& group, std::span<const raft::Entry> entries);
  // False: the entry must wait.
  bool apply_one(Group& group, const raft::Entry& entry);
  void publish_applied(const Group& group, const raft::Entry& entry);

  std::vector<Answer> answers_;
  std::vector<Group*> applied_;   // groups that applied entries in this pass
  std::vector<Group*> deferred_;  // followers whose entries wait for the timer
  Timer deferred_timer_{*host_.clock};
  bool apply_stalled_ = false;  // some group has stalled entries
};

}  // namespace kahuna::node
