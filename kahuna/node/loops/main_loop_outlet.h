// The main loop, for the replicas of another loop. It collects their calls of one turn, and posts them as one batch.
#pragma once

#include <memory>
#include <utility>

#include "kahuna/node/loops/main_loop.h"
#include "kahuna/node/loops/outlet.h"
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
  // `bytes_max`: of frames in one batch, and of answers.
  MainLoopOutlet(Host& host, std::shared_ptr<MainLoopSink> sink, size_t bytes_max)
      : loop_(host.loops->self()), bytes_max_(bytes_max), outlet_(host, 0, std::move(sink)) {}

  void send_frame(NodeId peer, ByteView frame) override;
  void on_write(Token token, Result<partition::Reply> reply) override {
    batch().replies.emplace_back(token, std::move(reply));
  }
  void on_read(Token token, Result<ReadAnswer> answer) override;
  void on_transfer(Token token, Result<> moved) override {
    batch().moved.emplace_back(token, std::move(moved));
  }
  Result<> admit(Token token) override;
  void publish(ReplicaEvent event) override { batch().events.push_back(std::move(event)); }
  HighWater& high_water() override { return high_water_; }
  void request_timestamp(uint64_t request) override {
    batch().timestamp_requests.push_back(request);
  }
  void run(Callback<void()> call) override { batch().calls.push_back(std::move(call)); }
  void ask_write(std::shared_ptr<const engine::WriteBatch> write) override;
  void ask_flush() override { batch().wants_flush = true; }

 private:
  ToHome& batch();  // this turn's

  const size_t loop_, bytes_max_;
  Outlet<ToHome, MainLoopSink> outlet_;
  HighWater high_water_;
};

}  // namespace kahuna::node
