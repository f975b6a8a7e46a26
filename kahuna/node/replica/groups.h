// Drives the replicas of one event loop: carries out their effects, in the order their duties ask.
//
// Once a turn, for every replica that was touched: messages go out, entries go to the journal,
// committed entries are applied, then replies and reads are released. Applied state lives in memory
// (the journal has the entries) and is saved to the engine behind the turns' back, one batch for
// all groups at a time.
//
//   G1 a reply to a write is given after its entry was applied, never before;
//   G2 a read is released after leadership was confirmed, by a round started after it arrived, by the follower
//      that forwarded it, or by a lease that held then, and after everything committed at its arrival was applied.
//      Most snapshots need no confirmation of their own (read_index.h);
//   G3 at most one confirmation round at a time over all groups, unless one takes longer than
//      kRoundTimeout: reads that arrive meanwhile share the next one;
//   G4 every token handed in is answered exactly once, unless the object is destroyed;
//   G5 the log is compacted no further than the engine has flushed, and whoever lacks what is gone
//      is sent the state (snapshot_streams.h);
//   G7 versions and snapshots: what is proposed here gets a
//      version above every snapshot that was read here, and a new leader proposes nothing before a
//      timestamp has come that was issued after its election, since others may have served later
//      snapshots than it has heard of;
//   G8 a snapshot is read once everything is applied that was in the log when the read arrived, as far as it
//      may concern what is read (last_writes.h), and is refused when versions may be missing that it would
//      show;
//   G6 a state is replaced in place, by ordinary writes. The first of them says so in the engine,
//      the last one takes that back with the new applied mark: an engine that was cut in between
//      tells, and the replica has no state until another snapshot is whole and flushed.
//
// This class runs the turn. Its parts own the state, and README.md lists them. A part calls only the
// parts that its constructor names, and reports all other effects here.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "kahuna/node/replica/applier.h"
#include "kahuna/node/replica/disk_policy.h"
#include "kahuna/node/replica/ephemeral_stores.h"
#include "kahuna/node/replica/group_timers.h"
#include "kahuna/node/replica/leader_transfer.h"
#include "kahuna/node/replica/log_writer.h"
#include "kahuna/node/replica/maintenance.h"
#include "kahuna/node/replica/memory_policy.h"
#include "kahuna/node/replica/proposer.h"
#include "kahuna/node/replica/read_index.h"
#include "kahuna/node/replica/reconfigurer.h"
#include "kahuna/node/replica/replica_hasher.h"
#include "kahuna/node/replica/replica_lifecycle.h"
#include "kahuna/node/replica/snapshot_installer.h"
#include "kahuna/node/replica/split_merge.h"
#include "kahuna/node/replica/state_saver.h"

namespace kahuna::node {

class Groups final : SnapshotStreams::Hooks,
                     Proposer::Listener,
                     Applier::Listener,
                     StateSaver::Listener,
                     ReplicaLifecycle::Listener {
 public:
  using Hooks = GroupHooks;
  static constexpr Duration kStallRetry = Duration::millis(5);

  Groups(Host& host, Hooks& hooks, journal::Journal& journal, engine::Engine& engine, NodeId self,
         const ReplicaOptions& options, Observer* observer,
         std::shared_ptr<RangeOwners> range_owners = std::make_shared<RangeOwners>());

  // After ReplicaLifecycle::add() of what the journal has found.
  void start();

  Proposer& proposer() { return proposer_; }
  ReadIndex& reads() { return reads_; }
  EphemeralStores& ephemeral() { return ephemeral_; }
  // The stored replies of ephemeral writes take their memory from the cache of keys.
  void serve_ephemeral(ReadRequest&& request, Callback<void(Result<ReadAnswer>)> done) {
    if (request.command || request.script) memory_.review_soon();
    ephemeral_.serve(std::move(request), std::move(done));
  }
  DiskPolicy& disk_policy() { return disk_policy_; }
  MemoryPolicy& memory_policy() { return memory_; }
  DiskReads& disk_reads() { return disk_reads_; }
  EventLog& events() { return events_; }
  Maintenance& maintenance() { return maintenance_; }
  StateSaver& saver() { return saver_; }
  ReplicaLifecycle& lifecycle() { return lifecycle_; }
  Reconfigurer& members() { return members_; }
  ReplicaHasher& hasher() { return hasher_; }
  SplitMerge& splits() { return splits_; }
  LeaderTransfer& transfers() { return transfers_; }

  // Ends in Hooks::on_write(token), unless it returns an error.
  Result<> propose(PartitionId id, partition::Command&& command, Token token);
  void set_level(SemanticLevel level) { groups_.set_level(level); }
  // These three change the Placements.
  void set_founders(std::vector<ReplicaId> all) { placements_.set_founders(std::move(all)); }
  void place(PartitionId id, Placement placement);
  void reassign_to(Wanted successors);
  void set_health(DiskHealth health);
  // Makes all applied state durable. `done` runs when the flush has ended, also with an error.
  void flush(Callback<void()> done);
  // This loop or another has flushed the engine.
  void on_flushed() override;
  // The main loop's journal has refused an append of this loop (loops/shard_journal.h).
  void on_journal_refused(const Error& error) { log_.on_refused(error); }

  void receive(raft::Message message);
  void receive(SnapshotPart part);
  void receive(const SnapshotReply& reply);
  // The connection to it broke, or it gives no sign of life.
  void peer_disconnected(NodeId peer);
  // Somebody wants something of the partition, and asks its leader.
  void wake(PartitionId id);
  // EventLog::watch(). A replica that applies nothing for now counts as one without a leader.
  void watch(uint64_t id, WatchQuery query, EventLog::Done done);

  const raft::Replica* replica(PartitionId id) const;
  // Null when there is no such replica, or it has no state at present.
  partition::StateMachine* state(PartitionId id);
  std::vector<PartitionId> ids() const;  // ascending; without replicas that rest (is_resting)
  std::vector<ReplicaStatus> statuses() const;  // in that order
  // Of the partitions that are served here: all, or those that have changed since the last call.
  std::vector<Shape> shapes(bool all);
  std::vector<Damage> damaged() const { return damage_.damaged(); }
  LoopCounters counters() const;

 private:
  void process();
  void begin_term(Group& group);
  void lead(Group& group);
  void step_down(Group& group);
  void publish_applied(const Group& group, const raft::Entry& entry);
  void apply_stalled();
  void on_append_refused();
  // Retries refused appends, engine writes and applies.
  void retry_soon();
  void retry_full_disk(DiskWatch::Part part);

  // Proposer::Listener
  Result<> admit(Group& group, const partition::Command& command) override;
  void on_held_refused(Group& group, partition::CommandKind kind, const Error& error) override;
  void on_new_versions(Group& group) override { ephemeral_.serve_waiting(group); }

  // Applier::Listener
  bool has_room() const override { return !saver_.too_much_unsaved(); }
  void on_applied(Group& group, const raft::Entry& entry, const partition::Reply& reply,
                  const Applier::Before& before) override;
  void on_unsaved(Group& group) override {
    saver_.on_applied(group);
    memory_.review_soon();
  }
  void on_range_in_use() override;
  void on_keys_fetched() override { apply_stalled(); }

  // StateSaver::Listener
  const std::vector<Group*>& installs_due() const override { return installer_.due(); }
  void collect_installs(engine::WriteBatch& batch) override { installer_.collect_installs(batch); }
  void on_state_saved(Group& group, bool has_split) override {
    splits_.on_state_saved(group, has_split);
  }
  void on_batch_saved() override;
  void on_batch_refused() override { retry_soon(); }

  // ReplicaLifecycle::Listener
  void process_group(Group& group) override;
  void finish_applied() override;
  void on_restored(Group& group) override;

  // SnapshotStreams::Hooks
  void send(const SnapshotPart& part) override { hooks_.send(part); }
  void stream_ended(PartitionId id, ReplicaId to, Term term) override;
  void was_committed(PartitionId id, raft::LogPosition position) override;
  void read_failed(const Error& error) override;
  void parts_due() override { groups_.schedule(); }
  uint64_t log_bytes(PartitionId id) const override;
  bool quorum_awaits_snapshot(PartitionId id) const override;

  Host& host_;
  Hooks& hooks_;
  journal::Journal& journal_;
  engine::Engine& engine_;
  const NodeId self_;
  const ReplicaOptions& options_;
  Observer* observer_;
  raft::Ready ready_;  // of the replica being processed
  bool is_started_ = false;
  Timer retry_timer_{*host_.clock};

  const std::shared_ptr<partition::HeadPool> heads_;
  EventLog events_;
  EphemeralMemory ephemeral_memory_;  // outlives the groups, whose stores count against it
  GroupTable groups_;
  Placements placements_;
  SnapshotStreams streams_;
  DiskWatch disk_;
  StallDetector stalls_;
  SlowDisk slow_disk_;
  DiskReads disk_reads_;
  ExpiryPace pace_;

  // The parts. Each uses only those above it.
  RangeClaims claims_;
  DiskPolicy disk_policy_;
  DamageReports damage_;
  LogWriter log_;
  Applier applier_;
  StateSaver saver_;
  Proposer proposer_;
  ReadIndex reads_;
  MemoryPolicy memory_;
  EphemeralStores ephemeral_;
  Maintenance maintenance_;
  LeaderTransfer transfers_;
  SplitMerge splits_;
  SnapshotInstaller installer_;
  ReplicaLifecycle lifecycle_;
  Reconfigurer members_;
  GroupTimers timers_;
  ReplicaHasher hasher_{host_, groups_, options_};
};

}  // namespace kahuna::node
