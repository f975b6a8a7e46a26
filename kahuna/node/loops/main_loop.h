// The node's main loop, as the replicas of any loop see it. On the main loop the calls are direct. From another
// loop they travel as one batch each turn (main_loop_outlet.h).
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "kahuna/engine/engine.h"
#include "kahuna/node/api/replica_events.h"
#include "runtime/callback.h"
#include "runtime/error.h"

namespace kahuna::node {

class MainLoop {
 public:
  virtual ~MainLoop() = default;

  // Sends an encoded PeerBatch to that node, or drops it: messages between replicas may be lost.
  virtual void send_frame(NodeId peer, ByteView frame) = 0;

  virtual void publish(ReplicaEvent event) = 0;
  // Partitions::wake() on the partition's loop.
  virtual void wake(PartitionId partition) = 0;
  // Runs `call` on the main loop.
  virtual void run(Callback<void()> call) = 0;

  // One write and one flush at a time. The batch does not change while it is written.
  virtual void ask_write(std::shared_ptr<const engine::WriteBatch> batch) = 0;
  virtual void ask_flush() = 0;
};

}  // namespace kahuna::node
