// Applies committed entries to the state machines, and then releases the replies to their writes (G1 of groups.h).
#pragma once

#include <span>
#include <vector>

#include "kahuna/node/replica/groups_part.h"

namespace kahuna::node {

class Applier : GroupsPart {
 public:
  explicit Applier(const GroupsPart& all) : GroupsPart(all) {}

  // Entries stall in the group while too much state is unsaved, while their keys are read from the disk, or
  // while a split's range is not free.
  void apply(Group& group, std::vector<raft::Entry>& entries);
  void apply_stalled();
  // Ends a pass: releases reads, replies and watch events.
  void finish_applied();

 private:
  struct Answer {
    Token token;
    partition::Reply reply;
  };

  // Returns how many of the first entries have their keys in memory; 0: workers fetch them.
  size_t prefetch(Group& group, std::span<const raft::Entry> entries);
  // False: the entry must wait.
  bool apply_one(Group& group, const raft::Entry& entry);
  void publish_applied(const Group& group, const raft::Entry& entry);

  std::vector<Answer> answers_;
  std::vector<Group*> applied_;  // groups that applied entries in this pass
  bool apply_stalled_ = false;   // some group has stalled entries
};

}  // namespace kahuna::node
