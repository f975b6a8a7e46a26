// The main loop, for the replicas of another loop. It collects their calls of one turn, and posts them as one batch.
#pragma once

#include <memory>
#include <utility>

#include "kahuna/node/api/outlet.h"
#include "kahuna/node/loops/main_loop.h"
#include "kahuna/node/loops/shard_batches.h"

namespace kahuna::node {

// Where the batches arrive; belongs to the main loop, which empties it when it ends.
struct MainLoopSink {
  Callback<void(ToHome)> receive;
  void take(ToHome batch) {
    if (receive) receive(std::move(batch));
  }
};

class MainLoopOutlet final : public MainLoop {
 public:
  // `bytes_max`: of frames in one batch.
  MainLoopOutlet(Host& host, std::shared_ptr<MainLoopSink> sink, size_t bytes_max)
      : loop_(host.loops->self()), bytes_max_(bytes_max), outlet_(host, 0, std::move(sink)) {}

  void send_frame(NodeId peer, ByteView frame) override;
  void publish(ReplicaEvent event) override { batch().events.push_back(std::move(event)); }
  void wake(PartitionId partition) override { batch().wanted.push_back(partition); }
  void run(Callback<void()> call) override { batch().calls.push_back(std::move(call)); }
  void send_to_journal(JournalRequest request) override {
    batch().journal.push_back(std::move(request));
  }
  void ask_flush() override { batch().wants_flush = true; }

 private:
  ToHome& batch();  // this turn's

  const size_t loop_, bytes_max_;
  Outlet<ToHome, MainLoopSink> outlet_;
};

}  // namespace kahuna::node
