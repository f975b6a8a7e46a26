// What the replicas of one event loop tell the home loop of their node. On the home loop itself the
// calls are direct; from another loop they travel as a batch (home_outlet.h).
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "kahuna/engine/engine.h"
#include "kahuna/node/api/heard.h"
#include "kahuna/node/api/reading.h"
#include "kahuna/node/replica/hand_overs.h"
#include "runtime/callback.h"
#include "runtime/error.h"

namespace kahuna::node {

class Home {
 public:
  virtual ~Home() = default;

  // An encoded PeerBatch for that node. It may be left out: messages between replicas may be lost.
  virtual void send_frame(NodeId peer, ByteView frame) = 0;

  // Each token ends in one of these, unless the node ends first.
  virtual void on_write(Token token, Result<partition::Reply> reply) = 0;
  virtual void on_read(Token token, Result<ReadAnswer> answer) = 0;
  virtual void on_transfer(Token token, Result<> moved) = 0;
  // Called before a read is carried out. An error is its answer then.
  virtual Result<> admit(Token token) = 0;

  virtual void on_leader(PartitionId partition, NodeId leader) = 0;
  virtual void on_ended(std::string name) = 0;
  // Told of partitions on the home loop only.
  virtual void on_serving(PartitionId partition) = 0;
  virtual void on_applied(PartitionId partition) = 0;

  virtual void hear(Heard heard) = 0;
  virtual Heard heard() const = 0;
  // A timestamp that is issued after this call, for the replicas of this loop: Groups::on_timestamp().
  virtual void ask_timestamp(uint64_t question) = 0;

  // Runs it on the home loop.
  virtual void run(Callback<void()> call) = 0;

  // The batch is not changed while it is written. One write at a time, and one flush.
  virtual void ask_write(std::shared_ptr<const engine::WriteBatch> batch) = 0;
  virtual void ask_flush() = 0;

  // Groups::Hooks says what these mean.
  virtual void on_stopped(Error reason) = 0;
  virtual void on_engine_damaged(Error reason) = 0;
  virtual void on_disk_full(size_t loop, std::string_view why) = 0;
  virtual void on_damage(std::string text) = 0;
  virtual void on_slow_disk(std::string text) = 0;
};

}  // namespace kahuna::node
