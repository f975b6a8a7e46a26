// What a node has on one event loop: a journal, and the replicas of the partitions that are pinned
// to it. Built, used and destroyed on that loop. The home loop has one as well.
//
//   H1 on another loop than the home loop it is called through take() only, and shares nothing but
//      the engine, whose contract allows it (E6);
//   H2 every token taken is answered once, unless the node ends first;
//   H3 messages of a turn leave before replies of that turn, encoded here.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "kahuna/node/cluster/identity.h"
#include "kahuna/node/cluster/journals.h"
#include "kahuna/node/loops/main_loop.h"
#include "kahuna/node/loops/main_loop_outlet.h"
#include "kahuna/node/loops/shard_batches.h"
#include "kahuna/node/loops/shard_engine.h"
#include "kahuna/node/transport/wire.h"
#include "kahuna/partition/map.h"

namespace kahuna::node {

class Shard final : public Groups::Hooks, public ShardEngine::Hooks {
 public:
  using Done = Callback<void(Result<>)>;  // made on the home loop and run there

  // `home` and `options` outlive it; `options` does not change.
  Shard(Host& host, const Options& options, Observer* observer, MainLoop& home);
  ~Shard() override;

  // --- from the home loop ---
  void take(ToShard batch);
  void receive(NodeId peer, const wire::PeerBatch& batch);
  // kOverloaded and the like: refused at once; the token is not answered then.
  Result<> propose(PartitionId partition, const partition::Command& command, Token token);
  Result<> read(ReadRequest request, Token token);
  // What follows is done once, in this order, through ToShard::calls.
  void open(std::string journal_dir, bool must_exist, Done done);  // journal::Options
  void adopt(RecoveredGroups groups, Done done);                   // only when the journal is new
  struct Start {
    NodeId self;
    Founding founding;
    // As founded, followed by those in the engine, which count more.
    std::vector<partition::Descriptor> partitions;
    bool alone;  // no other node has what this one has
    Layout layout;
    Duration promise;  // the longest of any boot
    // On the home loop the replicas write to it themselves; from other loops by way of home.
    engine::Engine* engine;
    Marks applied;
    std::shared_ptr<RangeOwners> range_owners;
  };
  void start(Start start, Done done);
  // The replicas begin to act.
  void begin() { groups_->start(); }
  LoopStatus status() const;
  Result<> transfer(PartitionId partition, NodeId to, Token token);
  void hand_over(Done done);
  void peer_disconnected(NodeId peer) { groups_->peer_disconnected(peer); }
  void wake(PartitionId partition) { groups_->wake(partition); }
  void scrub(Callback<void(journal::ScrubReport)> done);
  // Answers on the home loop.
  void answer(Callback<void()> call) { home_.run(std::move(call)); }

  void open_child(SplitSaved saved);
  void set_level(SemanticLevel level);
  void set_horizon(Timestamp horizon) {
    if (groups_) groups_->reads().set_horizon(horizon);
  }
  // Reconfigurer::find_without(); `each` runs on the home loop.
  void find_without(NodeId node, EachPartition each) {
    if (groups_)
      groups_->members().find_without(
          node, [this, each](const auto& its) { answer([each, its] { each(its); }); });
  }

  // For the home loop's own, and for observers that share this loop's thread (the simulator). Null
  // until started.
  Groups* groups() const { return groups_.get(); }

  // --- Groups::Hooks ---
  void send(const raft::Message& message) override;
  void send(const SnapshotPart& part) override;
  void send(const SnapshotReply& reply) override;
  void messages_sent() override;
  void on_write(Token token, Result<partition::Reply> reply) override;
  void on_read(Token token, Result<> granted) override;
  void on_transfer(Token token, Result<> moved) override {
    home_.on_transfer(token, std::move(moved));
  }
  void publish(ReplicaEvent event) override { home_.publish(std::move(event)); }
  HighWaterMarks high_water() const override { return high_water_.marks(); }
  void request_timestamp(uint64_t request) override { home_.request_timestamp(request); }

  // --- ShardEngine::Hooks ---
  void ask_write(std::shared_ptr<const engine::WriteBatch> batch) override {
    home_.ask_write(std::move(batch));
  }
  void ask_flush() override { home_.ask_flush(); }

 private:
  struct Outbox {
    NodeId peer;
    PeerBatchBuilder messages;
  };
  void spawn(const char* name, Callback<Result<>(Suspend)> work, Done done);
  template <class Value>
  void send_to(NodeId peer, const Value& value);
  void ship(Outbox& outbox);
  void read_again(Token token);

  Host& host_;
  const Options& options_;
  Observer* observer_;
  MainLoop& home_;
  HighWater& high_water_ = home_.high_water();
  const size_t loop_;  // 0: the home loop
  std::unique_ptr<journal::Journal> journal_;
  RecoveredGroups recovered_;
  std::unique_ptr<ShardEngine> engine_;  // null on the home loop
  NodeId self_;
  bool packs_messages_ = false;
  Layout layout_;
  std::unique_ptr<Groups> groups_;
  std::vector<std::unique_ptr<Outbox>> outboxes_;
  std::vector<ReadRequest> reading_;  // by the lower half of their tokens (waiting.h)
  Fibers fibers_;
};

// Holds a shard of another loop for both loops. Only its own loop looks inside.
struct ShardCell {
  std::unique_ptr<MainLoopOutlet> home;
  std::unique_ptr<Shard> shard;
  void take(ToShard batch) {
    if (shard) shard->take(std::move(batch));
  }
};

}  // namespace kahuna::node
