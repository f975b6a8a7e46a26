// The home loop as another loop of the node sees it: collects what a turn has to say, and hands it
// over at the turn's end. Lives on that other loop.
#pragma once

#include <memory>
#include <utility>

#include "kahuna/node/loops/home.h"
#include "kahuna/node/loops/outlet.h"
#include "kahuna/node/loops/shard_batches.h"

namespace kahuna::node {

// Where the batches arrive; belongs to the home loop, which empties it when it ends.
struct HomeSink {
  Callback<void(ToHome)> receive;
  void take(ToHome batch) {
    if (receive) receive(std::move(batch));
  }
};

class HomeOutlet final : public Home {
 public:
  // `bytes_max`: of frames in one batch, and of answers.
  HomeOutlet(Host& host, std::shared_ptr<HomeSink> sink, size_t bytes_max)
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
  void on_leader(PartitionId partition, NodeId leader) override {
    batch().leaders.emplace_back(partition, leader);
  }
  void on_ended(std::string name) override { batch().ended.push_back(std::move(name)); }
  void on_serving(PartitionId) override {}
  void on_applied(PartitionId) override {}
  void hear(Heard heard) override { heard_.add(heard); }
  Heard heard() const override { return heard_; }
  void ask_timestamp(uint64_t question) override { batch().questions.push_back(question); }
  void run(Callback<void()> call) override { batch().calls.push_back(std::move(call)); }
  void ask_write(std::shared_ptr<const engine::WriteBatch> write) override;
  void ask_flush() override { batch().wants_flush = true; }
  void on_stopped(Error reason) override {
    if (ToHome& home = batch(); !home.stopped) home.stopped = std::move(reason);
  }
  void on_engine_damaged(Error reason) override {
    batch().engine_damaged = true;
    on_stopped(std::move(reason));
  }
  void on_disk_full(size_t, std::string_view why) override { batch().disk_full.emplace(why); }
  void on_damage(std::string text) override { batch().damage.push_back(std::move(text)); }
  void on_slow_disk(std::string text) override { batch().slow_disk.push_back(std::move(text)); }

 private:
  ToHome& batch();  // this turn's

  const size_t loop_, bytes_max_;
  Outlet<ToHome, HomeSink> outlet_;
  Heard heard_;
};

}  // namespace kahuna::node
