// The partitions that this node hosts, wherever their replicas run: the one way to write to them, to
// read them and to move their leadership. Called on the home loop, as are the callbacks.
//
// A callback runs once, unless an error is returned at once (then it never does), or the node ends.
#pragma once

#include "kahuna/node/api/reading.h"
#include "kahuna/partition/state_machine.h"
#include "runtime/callback.h"

namespace kahuna::node {

class Partitions {
 public:
  using Written = Callback<void(Result<partition::Reply>)>;
  using Moved = Callback<void(Result<>)>;
  struct Reader {
    // Called before anything is read; an error is the answer then. Empty: go ahead.
    Callback<Result<>()> admit;
    Callback<void(Result<ReadAnswer>)> done;
  };

  virtual ~Partitions() = default;
  // As far as is known; none when nobody leads.
  virtual NodeId leader_of(PartitionId partition) const = 0;
  // Its leader is about to be asked for something.
  virtual void wake(PartitionId partition) = 0;
  // kUnknown: leadership was lost before the outcome was known.
  virtual Result<> propose(PartitionId partition, partition::Command command, Written done) = 0;
  // Reads what was committed when this was called, or later.
  virtual Result<> read(ReadRequest request, Reader reader) = 0;
  // Hands leadership to that node's replica. `done` may be empty.
  virtual Result<> transfer(PartitionId partition, NodeId to, Moved done) = 0;
};

}  // namespace kahuna::node
