// A shard holds the replicas of the partitions that are pinned to one event loop.
// Built, used and destroyed on that loop. The home loop has one as well, with the journal.
//
//   H1 other loops call it through take() only. It shares nothing with them but the high-water marks, the owners
//      of ranges, and the engine, whose contract allows it (E6);
//   H2 every request taken is answered once, unless the node ends first;
//   H3 messages of a turn leave before replies of that turn, encoded here.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "kahuna/node/api/interfaces.h"
#include "kahuna/node/api/partitions.h"
#include "kahuna/node/cluster/identity.h"
#include "kahuna/node/cluster/identity.h"
#include "kahuna/node/loops/link_choice.h"
#include "kahuna/node/loops/main_loop.h"
#include "kahuna/node/loops/main_loop_outlet.h"
#include "kahuna/node/loops/shard_batches.h"
#include "kahuna/node/loops/shard_engine.h"
#include "kahuna/node/loops/shard_journal.h"
#include "kahuna/node/ordering/prepare_times.h"
#include "kahuna/node/transport/wire.h"
#include "kahuna/partition/format/map.h"

namespace kahuna::node {

using journal::RecoveredGroups;

// Moves out of `groups` those of one loop.
RecoveredGroups take_groups_of(size_t loop, const Layout& layout, RecoveredGroups& groups);

class Shard final : public Partitions, public Groups::Hooks {
 public:
  using Done = Callback<void(Result<>)>;  // made on the home loop and run there

  // All outlive it; `options` does not change.
  Shard(Host& host, const ReplicaOptions& options, Observer* observer, HighWater& high_water,
        MainLoop& home);
  ~Shard() override;

  // The parts of this loop above the replicas. They outlive the replicas' last turn.
  struct Links {
    Forwarder* peers = nullptr;
    TimeSource* time = nullptr;
    const WriteBarrier* barrier = nullptr;
    const ReplicaEvents* events = nullptr;
    std::function<void(LoopStatus&)> describe;
    // As in GroupHooks.
    std::function<std::vector<HandOverNote>(PartitionId)> notes_for_successor;
    std::function<void(const HandOverNote&)> on_note_of_predecessor;
    std::function<std::vector<partition::Command>(PartitionId)> last_commands;
  };
  void connect(Links links) { links_ = std::move(links); }
  MainLoop& main_loop() { return home_; }

  // --- Partitions ---
  size_t loop_of(PartitionId partition) const override { return layout_.loop_of(partition); }
  NodeId leader_of(PartitionId partition) const override;
  void wake(PartitionId partition) override;
  raft::Confirmation confirmation(PartitionId partition) const override;
  Result<> propose(PartitionId partition, partition::Command&& command, Written&& done) override;
  Result<> read(ReadRequest&& request, Reader&& reader) override;
  Result<> transfer(PartitionId partition, NodeId to, Moved done) override;
  SemanticLevel level() const override { return level_; }
  std::optional<std::string_view> cached_page(PartitionId partition, std::string_view name,
                                              Revision of_key) override;
  size_t open_requests() const { return writes_.size() + reads_.size() + transfers_.size(); }

  // Takes the messages of a verified batch that are for this loop.
  void receive(NodeId peer, const wire::PeerBatch& batch);
  // Bit i: the batch has messages for loop i.
  uint64_t loops_of(const wire::PeerBatch& batch) const;
  // Of a partition of another loop.
  void note_leader(const LeaderChanged& change) { leaders_[change.partition].change = change; }

  // --- from the home loop ---
  void take(ToShard batch);
  // The next calls come in this order, through ToShard::calls. A loop that opens no journal uses
  // the home loop's.
  void open(journal::Options options, Done done);
  void close_journal();  // after a failed adopt()
  void adopt(RecoveredGroups groups, Done done);                   // only when the journal is new
  struct Start {
    NodeId self;
    Founding founding;
    // As founded, followed by those in the engine, which count more.
    std::vector<partition::Descriptor> partitions;
    bool alone;  // no other node has what this one has
    Layout layout;
    Duration promise;  // the longest of any boot
    engine::Engine* engine;
    std::shared_ptr<engine::Writer> writer;  // the engine's, for loops other than home
    Marks applied;
    RecoveredGroups recovered;  // by the home loop's journal, if this loop has none
    std::shared_ptr<RangeOwners> range_owners;
  };
  // On the home loop, for Start::recovered of that loop.
  RecoveredGroups take_recovered(size_t loop, const Layout& layout) {
    return take_groups_of(loop, layout, recovered_);
  }
  journal::Journal& journal() { return *journal_; }
  void start(Start start, Done done);
  // The replicas begin to act.
  void begin() { has_begun_ = true, groups_->start(); }
  LoopStatus status() const;
  void hand_over(Done done);
  void flush(Done done);  // saves the states of its replicas, and flushes the engine
  void peer_disconnected(NodeId peer) {
    if (has_begun_) groups_->peer_disconnected(peer);
  }
  void scrub(size_t bytes_per_second, Callback<void(journal::ScrubReport)> done);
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
  void on_write(Token token, Result<partition::Reply>&& reply) override;
  void on_read(Token token, Result<> granted) override;
  void on_transfer(Token token, Result<> moved) override {
    if (Moved done = transfers_.take(token)) done(std::move(moved));
  }
  void publish(ReplicaEvent event) override;
  HighWaterMarks high_water() const override { return high_water_.marks(); }
  void request_timestamp(uint64_t request, bool after_election) override;
  ElectionFreeSpan election_free_span() const override { return high_water_.span(); }
  bool is_held(PartitionId partition, const std::string& position) const override {
    return links_.barrier && links_.barrier->is_held(partition, position);
  }
  std::vector<HandOverNote> notes_for_successor(PartitionId partition) override {
    return links_.notes_for_successor(partition);
  }
  void on_note_of_predecessor(const HandOverNote& note) override {
    links_.on_note_of_predecessor(note);
  }
  std::vector<partition::Command> last_commands(PartitionId partition) override {
    return links_.last_commands(partition);
  }

 private:
  struct Outbox {
    NodeId peer;
    PeerBatchBuilder messages;
  };
  struct Leader {
    LeaderChanged change;  // the last one
    Time woken_until;      // no further wake-up is sent before
  };
  bool is_here(PartitionId partition) const { return loop_of(partition) == loop_; }
  Result<> propose_with_time(PartitionId partition, partition::Command&& command, Written&& done);
  void finish_read(Token token, Result<ReadAnswer>&& answer);
  void spawn(const char* name, Callback<Result<>(Suspend)> work, Done done);
  raft::Confirmation followed_leader(PartitionId partition) const;
  void share_journal(RecoveredGroups recovered);
  template <class Value>
  void send_to(NodeId peer, const Value& value);
  void ship(Outbox& outbox);
  void read_again(Token token);
  // Runs `read`, which may miss the caches. False: the request is repeated after a fetch.
  template <class Read>
  bool read_cached(Token token, ReadRequest& request, const Read& read) {
    const auto on_fetched = [this, token, id = request.partition] {
      if (groups_->reads().end_fetch(id, token)) read_again(token);
    };
    if (groups_->disk_reads().attempt(request.misses, read, on_fetched)) return true;
    groups_->reads().begin_fetch(request.partition, token);
    return false;
  }

  // shard_expiry.cc. A result of true means that the read ends later.
  using DueKeys = std::vector<partition::Mortal>;
  LogTime key_time_of(const ReadRequest& request) const;
  bool may_show_due_keys(const ReadRequest& request, const ReadAnswer& answer);
  bool expires_first(Token token, ReadRequest& request, const ReadAnswer& answer, DueKeys due);
  bool expires_before_count(Token token, ReadRequest& request);
  bool continues_sweep(Token token, ReadRequest& request);
  bool expire_and_repeat(Token token, const ReadRequest& request, std::string body);
  void mark_due_keys(const ReadRequest& request, ReadAnswer& answer, const DueKeys& due);

  Host& host_;
  const ReplicaOptions& options_;
  Observer* observer_;
  MainLoop& home_;
  HighWater& high_water_;
  Links links_;
  const size_t loop_;  // 0: the home loop
  std::unique_ptr<journal::Journal> journal_;
  ShardJournal* shared_journal_ = nullptr;  // journal_, if it leads to the home loop's
  RecoveredGroups recovered_;
  std::unique_ptr<ShardEngine> engine_;  // null on the home loop
  NodeId self_;
  bool has_begun_ = false;
  SemanticLevel level_ = kOldestLiveLevel;
  Layout layout_;
  std::unique_ptr<Groups> groups_;
  std::vector<std::unique_ptr<Outbox>> outboxes_;
  LinkChoice link_choice_{host_.loops ? host_.loops->count() : 1};
  Waiting<Written> writes_;
  PrepareTimes prepare_times_{host_};
  Waiting<Reader> reads_;
  // By the lower half of their tokens (waiting.h). A request keeps its address until its response.
  std::vector<std::unique_ptr<std::optional<ReadRequest>>> reading_;
  Waiting<Moved> transfers_;
  std::map<PartitionId, Leader> leaders_;  // of the partitions of other loops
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
