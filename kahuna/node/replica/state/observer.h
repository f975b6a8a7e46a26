// Sees every replica after every turn that touched it, and every application of an entry. The
// simulator checks its invariants through it; in production there is none.
#pragma once

#include "kahuna/node/api/reading.h"
#include "kahuna/partition/state/state_machine.h"
#include "kahuna/raft/replica.h"

namespace kahuna::node {

class Observer {
 public:
  virtual ~Observer() = default;
  virtual bool checks_invariants() const { return true; }  // of state/invariants.h
  virtual void on_step(const raft::Replica& replica) = 0;
  // A message is about to leave; `replica` is its sender, as it is now.
  virtual void on_send(const raft::Replica& replica, const raft::Message& message) {
    (void)replica, (void)message;
  }
  // A read has arrived, and waits for on_read_end(). `token` is unique within its partition.
  virtual void on_read(const ReadRequest& request, uint64_t token) { (void)request, (void)token; }
  // `state` answers the read; null: it has failed. A read that waits once more ends again.
  virtual void on_read_end(PartitionId group, uint64_t token,
                           const partition::StateMachine* state) {
    (void)group, (void)token, (void)state;
  }
  // A follower forwards a read with that proof of its leader.
  virtual void on_confirmation(const raft::Confirmation& confirmation) { (void)confirmation; }
  // `state` is the one after it.
  virtual void on_apply(NodeId node, PartitionId group, const raft::Entry& entry,
                        const partition::Reply& reply, const partition::StateMachine& state) = 0;
  // The replica has given up its state, because it was removed from its group or its partition was absorbed. It
  // keeps its vote and the end of its log.
  virtual void on_vacated(NodeId node, PartitionId group) { (void)node, (void)group; }
  // A replica starts without the state that its engine once had.
  virtual void on_state_lost(NodeId node, PartitionId group) { (void)node, (void)group; }
  // The replica goes on from this state: its engine had it at the start, or a snapshot has brought
  // it.
  virtual void on_state(NodeId node, PartitionId group, const partition::StateMachine& state) {
    (void)node, (void)group, (void)state;
  }
};

}  // namespace kahuna::node
