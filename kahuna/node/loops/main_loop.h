// The node's main loop, as the replicas of any loop see it. On the main loop the calls are direct. From another
// loop they travel as one batch each turn (main_loop_outlet.h).
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "kahuna/node/api/replica_events.h"
#include "kahuna/node/loops/journal_messages.h"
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

  virtual void send_to_journal(JournalRequest request) = 0;
  // Of the engine; one at a time.
  virtual void ask_flush() = 0;
};

}  // namespace kahuna::node
