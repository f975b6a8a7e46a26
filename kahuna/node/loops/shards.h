// The replicas of a node, on all its event loops. Lives on the home loop.
//
// A partition is pinned to a loop by the layout. Work for another loop goes there, and comes back, as values, a
// turn's worth at a time (outlet.h). The requests of clients take another way (assembly/siblings.h).
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "kahuna/node/api/interfaces.h"
#include "kahuna/node/api/partitions.h"
#include "kahuna/node/api/waiting.h"
#include "kahuna/node/loops/engine_queue.h"
#include "kahuna/node/loops/journal_hub.h"
#include "kahuna/node/loops/shard.h"

namespace kahuna::node {

class Shards final : public MainLoop {
 public:
  static constexpr Duration kStatusPatience = Duration::seconds(1);

  // Starts building the shards. All outlive it; `options` does not change.
  Shards(Host& host, HighWater& high_water, const ReplicaEvents& events, const ReplicaOptions& options,
         Observer* observer);
  // Of the home loop.
  Shard& home() const { return *near_; }
  // Before the boot.
  void connect(Shard::Links links) {
    peers_ = links.peers;
    near_->connect(std::move(links));
  }
  // The shards of other loops are gone by now, or their loops do not run any more.
  ~Shards() override;
  // Destroys the shard of another loop: on that loop, or when it does not run any more.
  void leave(size_t loop);

  // --- boot; each suspends until all loops have answered, and returns the first error ---
  // `layout` has one journal, or one for each loop.
  Result<> open(Suspend suspend, const Layout& layout, bool must_exist);
  Result<> adopt(Suspend suspend, const Layout& layout, RecoveredGroups& groups);
  // `engine` outlives it.
  Result<> start(Suspend suspend, Shard::Start start, engine::Engine& engine);
  // The replicas begin to act. Before it they can be read only: state() and replica().
  void begin();
  bool started() const { return started_; }
  bool has_replicas() const { return near_->groups() != nullptr; }

  // --- as in Partitions, for the partitions of all loops ---
  NodeId leader_of(PartitionId partition) const { return near_->leader_of(partition); }
  void wake(PartitionId partition) override;
  Result<> transfer(PartitionId partition, NodeId to, Partitions::Moved done,
                    std::optional<TransferLimits> limits = {});

  // --- the cluster ---
  // A verified PeerBatch has come.
  void receive(NodeId peer, const wire::PeerBatch& batch, ByteView bytes);
  void peer_disconnected(NodeId peer);
  // Runs `call` on that loop, later, and in the order of the calls.
  void on_loop(size_t loop, Callback<void(Shard&)> call);
  const RangeOwners& range_owners() const { return *range_owners_; }  // any loop may read them
  // Groups::shapes() of every loop; `each` runs here, once for each loop.
  void collect_shapes(bool all, std::function<void(std::vector<Shape>)> each);
  void set_level(SemanticLevel level);
  void set_clocks(const std::vector<WallOffset>& clocks);
  // No snapshot below it is read from now on.
  void set_horizon(Timestamp horizon);
  // Reconfigurer::find_without() of each loop; `each` runs here, unless the node ends first.
  void find_without(NodeId node, EachPartition each);

  // --- the node ---
  // `done` runs when all loops have (groups.h), each within its patience.
  void hand_over(Callback<void()> done) { call_all(&Shard::hand_over, std::move(done)); }
  void flush(Callback<void()> done) { call_all(&Shard::flush, std::move(done)); }
  void flush_meta(Callback<void()> done);
  journal::ScrubReport scrub(Suspend suspend, size_t loop, size_t bytes_per_second);
  // EventLog::watch() and answer_now() on that loop; `done` runs here.
  void watch(size_t loop, uint64_t id, WatchQuery query, Callback<void(WatchAnswer)> done);
  void hurry_watch(size_t loop, uint64_t id);
  size_t loop_of(PartitionId partition) const { return layout_.loop_of(partition); }
  // Of all the loops that answer in time, the home loop first.
  void collect_status(Callback<void(std::vector<LoopStatus>)> done);
  // The age of the oldest such request that some loop has not answered; zero: there is none.
  Duration status_delay() const;
  // Of this node, or of a peer as the main loop knows it.
  DiskHealth disk_health(NodeId node) const;
  void set_disk_health(DiskHealth health);
  size_t loops() const { return cells_.size(); }

  // Meta's, which is on the home loop; and of other loops for observers that share the thread of
  // all loops (the simulator). Null until started, and when there is none.
  const raft::Replica* replica(PartitionId partition) const;
  partition::StateMachine* state(PartitionId partition) const;
  std::vector<PartitionId> ids() const;  // ascending

 private:
  using Call = Callback<void(Shard&, Shard::Done)>;
  using ShardOutlet = Outlet<ToShard, ShardCell>;
  struct Collection;
  // Of the first `count` loops.
  Result<> ask_all(Suspend suspend, size_t count, const std::function<Call(size_t loop)>& make);
  bool is_near(PartitionId partition) const { return layout_.loop_of(partition) == 0; }
  Groups* groups_of(PartitionId partition) const { return groups(layout_.loop_of(partition)); }
  Groups* groups(size_t loop) const;
  ToShard& to(size_t loop);
  void receive_batch(ToHome batch);
  void run_near_calls();
  void call_all(void (Shard::*step)(Shard::Done), Callback<void()> done);
  void flush_for(size_t loop);

  // --- MainLoop, of the replicas on this loop ---
  void send_frame(NodeId peer, ByteView frame) override { peers_->send_frame(peer, frame); }
  void publish(ReplicaEvent event) override;
  void run(Callback<void()> call) override { call(); }
  void send_to_journal(JournalRequest request) override;
  void ask_flush() override;

  Host& host_;
  const ReplicaEvents& events_;
  Forwarder* peers_ = nullptr;
  const ReplicaOptions& options_;
  Layout layout_;        // of the partitions on the loops
  size_t journals_ = 0;  // that are open
  bool started_ = false;
  size_t full_loops_ = 0;  // whose disk is full
  std::shared_ptr<Collection> oldest_collection_;
  std::shared_ptr<MainLoopSink> sink_;
  std::vector<std::shared_ptr<ShardCell>> cells_;      // [0] stays empty
  std::vector<std::unique_ptr<ShardOutlet>> outlets_;  // [0] is null
  std::shared_ptr<RangeOwners> range_owners_ = std::make_shared<RangeOwners>();
  std::vector<Callback<void(Shard&)>> near_calls_;  // for the home loop
  std::unique_ptr<EngineQueue> engine_queue_;       // null when there is no other loop
  std::unique_ptr<JournalHub> journal_hub_;         // null when each loop has a journal
  std::unique_ptr<Shard> near_;                     // of the home loop
};

}  // namespace kahuna::node
