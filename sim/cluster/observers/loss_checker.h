// Accepts the loss of an ephemeral store only if the simulator has seen its cause. These count:
//
//   LSC1 a process has ended while it led the partition, or a leader has stepped down unplanned;
//   LSC2 a hand-over has gone ahead without the store, for a slow disk or at a stop whose log took no
//        more. A run without faults has neither, unless its disks stall or its log is small;
//   LSC3 the next leader's replica was loaded from a disk or a snapshot, which hold no logged store.
//
// A merge also raises the count of a partition that it has frozen, or that had no store. That is no
// loss, so no key may be gone then.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "kahuna/partition/state/state_machine.h"
#include "kahuna/raft/replica.h"

namespace kahuna::sim {

class LossChecker {
 public:
  struct Loss {
    partition::Descriptor range;
    bool has_cause = false;
  };

  void on_step(size_t node, const raft::Replica& replica);
  void on_load(size_t node, const partition::StateMachine& state);
  void on_exit(size_t node);
  // Returns a loss that this entry counts, at its first replica.
  std::optional<Loss> on_apply(const raft::Entry& entry, const partition::StateMachine& state,
                               bool may_hurry);

 private:
  struct Leader {
    Term term;
    bool is_transferring = false;
  };
  struct Store {
    Index applied;
    raft::LogPosition begin;  // of the last store; none: there was none
    uint64_t losses = 0, hurries = 0, hurries_at_election = 0;
    Term last_term;
    bool is_void = false;              // a merge may raise the count
    bool has_inherited_cause = false;  // from the parent of a split
    bool had_cause = false;  // before `begin`; a second entry in its term counts lost keys
    std::map<size_t, Leader> leaders;  // by node
    std::map<Term, size_t> elected;
    std::set<Term> fallen;           // LSC1
    std::map<size_t, Index> loaded;  // LSC3, by node

    // Whether the leader of that term may lack the store of `begin`.
    bool has_cause_by(Term term, bool may_hurry);
    // Whether a leader has fallen since `begin` and before that term. It may not know it yet.
    bool has_fallen_before(Term term) const;
    bool was_reloaded(Term term);  // the replica of its leader, since `begin`
  };

  std::map<PartitionId, Store> stores_;
};

}  // namespace kahuna::sim
