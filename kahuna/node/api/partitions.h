// Access to the replicas of one event loop: writes, reads and leader transfers. The calls and their callbacks run on
// that loop. Of the partitions of other loops it knows the leaders, and can wake them.
//
// A callback runs once, unless the call returns an error or the node ends.
#pragma once

#include "kahuna/node/api/reading.h"
#include "kahuna/partition/state/state_machine.h"
#include "runtime/callback.h"

namespace kahuna::node {

class Partitions {
 public:
  using Written = Callback<void(Result<partition::Reply>&&)>;
  using Moved = Callback<void(Result<>)>;
  struct Reader {
    // Called before the read. An error becomes the response. Empty: no check.
    Callback<Result<>()> admit;
    Callback<void(Result<ReadAnswer>&&)> done;
  };

  virtual ~Partitions() = default;
  virtual size_t loop_of(PartitionId /*partition*/) const { return 0; }
  // As far as is known; none when nobody leads.
  virtual NodeId leader_of(PartitionId partition) const = 0;
  // A request for the partition's leader will follow.
  virtual void wake(PartitionId partition) = 0;
  // Of this node's replica on any loop, if there is one and it follows.
  virtual raft::Confirmation confirmation(PartitionId partition) const = 0;
  // kUnknown: leadership was lost before the outcome was known.
  virtual Result<> propose(PartitionId partition, partition::Command&& command, Written&& done) = 0;
  // Reads a state that includes all entries committed before this call.
  virtual Result<> read(ReadRequest&& request, Reader&& reader) = 0;
  // The cluster's level, as far as this loop knows it.
  virtual SemanticLevel level() const { return kCurrentSemanticLevel; }
  // StateMachine::page() of the replica on this loop, if it needs no disk. Valid until the next call.
  virtual std::optional<std::string_view> cached_page(PartitionId /*partition*/,
                                                      std::string_view /*name*/,
                                                      Revision /*of_key*/) {
    return std::nullopt;
  }
  // Hands leadership to that node's replica. `done` may be empty.
  virtual Result<> transfer(PartitionId partition, NodeId to, Moved done) = 0;
};

}  // namespace kahuna::node
