// The shape of the cluster of one run, and the faults that aim at its nodes.
#pragma once

#include "kahuna/node/node.h"
#include "sim/faults/fault_atlas.h"
#include "sim/faults/spec.h"
#include "sim/workloads/workload.h"
#include "sim/world/world.h"

namespace kahuna::sim {

enum class EngineKind : uint8_t { kMemory, kRocks };

// Splits, merges and moves. As it stands here, all partitions stay as founded, on all nodes.
struct RepartitionOptions {
  bool on = false;
  size_t replicas = 0;  // of each partition, until a command changes it; 0: on all nodes
  bool thin = false;    // a partition may have one or two replicas, so no disk is harmed
  size_t zones = 0;
  placement::Policy policy;
  size_t content_bytes_max = 0;  // a partition of this size can still be merged
  size_t crashes = 0;            // so many aim at a Moment
};
RepartitionOptions draw_repartitions(Spec& spec, bool by_default);

struct ClusterOptions {
  RepartitionOptions repartitions;
  size_t nodes = 3;
  bool guards_growth = false;  // injectors/growth.h
  size_t vacancies = 0;        // machines of these, the last, on which there is no member at first
  size_t groups = 1;           // user partitions
  EngineKind engine = EngineKind::kMemory;
  size_t loops = 1;                // event loops of a node, at most
  bool loops_vary = false;         // each start of a node draws how many
  bool journals_vary = false;      // ... and whether each loop has a journal, as in older releases
  bool is_journal_direct = false;  // it writes whole pages, as in production
  int engine_jobs = 2;
  bool timeouts_vary =
      false;  // ... and its shortest election timeout, which is what its promises are worth
  raft::Options raft;
  size_t segment_bytes = size_t{1} << 20;
  size_t journal_batch_bytes = size_t{4} << 20;
  size_t copy_forward_segments = 3;
  size_t value_bytes_max = partition::kValueBytesMax;
  size_t save_entries = 4096, unsaved_factor = 8;
  size_t log_keep_bytes = size_t{64} << 20, log_keep_entries = 1'000'000;
  size_t log_keep_total_bytes = size_t{1} << 30;
  size_t snapshot_part_bytes = size_t{256} << 10, snapshot_bytes_per_second = size_t{64} << 20;
  size_t flush_bytes = size_t{1} << 20;
  Duration flush_interval = Duration::seconds(5);
  // In the first phase RocksDB compacts only after its writes have stopped for so long; zero: at once.
  Duration compaction_lag;
  Duration flush_takes;  // longest delay of each step of a flush (engine::Pace) in the first phase
  size_t salvage_batch_bytes = size_t{1} << 20;  // of a damaged engine, copied at once
  // Downtime counts where one wall clock at most goes wrong.
  bool counts_downtime = true, has_wrong_clock = false;
  Duration sign_of_life_interval = Duration::seconds(2);
  Duration quiet_probe_interval = Duration::seconds(10);
  Duration campaign_pace = Duration::micros(150);
  // Exactly-once records kept per partition: few, so that retries come after theirs is gone.
  size_t operation_records_max = partition::kOperationRecordsMax;
  uint64_t reply_kept_ms = partition::kReplyKeptMs;
  size_t index_step = 1024;      // partition::Limits
  size_t keyspace_step = 2048;   // likewise
  size_t reply_bytes = 0;        // node::ReplicaOptions
  size_t heads_max = 64 * 1024;  // recently used positions that an event loop has in memory
  size_t journal_pending_bytes = size_t{64} << 20, recovery_bytes = size_t{64} << 20;
  size_t loop_frame_bytes = size_t{32} << 20;  // peers' messages from loop to loop
  size_t loop_links_max = 4096;
  Duration follower_apply_delay = Duration::millis(4);
  size_t request_memory_bytes = size_t{512} << 20;
  size_t answer_bytes = size_t{16} << 20;  // node::Options::answer_bytes_max
  // Connections a node accepts beyond one for each machine of the run, and all that it accepts for HTTP; 0 = as in
  // production.
  size_t sessions_spare = 0;
  Duration
      http_idle_max;  // of the port for HTTP, in runs that have one: idle connections are closed after it
  node::SlowDisk::Options slow_disk;  // when a leader gives way to nodes with quicker disks
  // A node that is asked to stop has stopped by then, or the run has failed; zero: whenever it
  // does. Only where nothing that disks or clocks may do can hold it up.
  Duration stop_max;
  Duration restart_min = Duration::millis(50), restart_max = Duration::seconds(2);
  // Each machine's first so many starts are of a program that knows only kOldestLiveLevel.
  uint64_t older_programs = 0;
  // A rolling restart replaces the older programs; otherwise only faults do. A lost member would
  // hold the cluster's level down, so no disk is harmed until the level has risen.
  bool upgrades = false;
  bool holds_level = false;  // newer programs start with --hold-level
  // Below kOldestLiveLevel, the cluster looks like one of an earlier release after a full stop. Its
  // nodes then refuse older programs, so a run has either those or a lower founding level.
  SemanticLevel founding_level = kCurrentSemanticLevel;
  // The permitted targets of damage (fault_atlas.h).
  FaultAtlas::Mode atlas = FaultAtlas::Mode::kNodes;
  bool garbles_pages = false;   // at power losses
  bool distrust_tears = false;  // of the journal
  // Images of disks are kept, so that a node may return with an earlier one.
  bool keep_images = false;
  // Journals are damaged at crashes (cluster_damage.h): of this node, or of all when the atlas
  // allows.
  size_t rots = 0;          // node number, from 1; 0 = never
  size_t rots_at = 0;       // ... from its crash of this number on, from 0
  size_t rots_crashes = 1;  // ... so many crashes
  size_t rots_sectors = 1;  // ... in so many places each time
  size_t rots_engine = 0;   // ... and so many bits of its engine's files flip
  // That node crashes soon after its first acknowledgement from then on, and its newest batch rots.
  std::optional<TrueTime> rots_newest_from;
  // The successor of a removed member listens at another address, so that a client
  // that knows the founders only must be told.
  bool joins_elsewhere = false;
  // One founder (drawn) is at another address at some of its starts, while the others' flags say
  // where it was.
  bool restarts_elsewhere = false;
  // Some new nodes wait until an operator adds them, and some of these learn at first.
  bool joins_wait = false;
  // Nodes dial each other through a third one when a link is cut. Without it Raft meets the cut.
  bool relays = false;
  // While the cluster is founded founders crash so many times, within so long; the first loses its
  // identity.
  size_t founding_crashes = 0;
  Duration founding_takes;
  // So many times a node crashes soon after it began to replace a replica's state by a snapshot.
  size_t crashes_installing = 0;
  // ... or in the middle of what RocksDB writes.
  size_t crashes_flushing = 0;
  // So many times the node of a deposed leader crashes before the next leader has corrected its
  // log, and its engine is damaged, where the atlas allows. Entries and states on their way to it
  // are lost for a while after that.
  size_t deposed_lose_state = 0;
  // The checker has connections from the first phase, and waits for an operation no longer than this,
  // which is less than it waits for an attempt; zero = it connects in the second phase, patiently.
  Duration check_timeout;
  // How often a node searches its disk for damage by itself (zero: never), and how fast.
  Duration scrub_interval;
  // How long every snapshot can be read, and how many revisions of a key outlast that.
  Duration retention = Duration::seconds(600);
  Duration keep_fresh = Duration::seconds(5);  // short, so that long pauses cost few events
  size_t event_bytes = size_t{64} << 20;
  uint64_t revisions = 16;
  Duration forget_after = Duration::seconds(86'400);  // what was deleted
  size_t scrub_bytes_per_second = size_t{16} << 20;
  size_t ephemeral_bytes = size_t{256} << 20, save_bytes = size_t{16} << 20;
  size_t requests_max = 65'536;
  bool has_small_window = false;  // of admission: the usual workloads then form a backlog
  Duration request_timeout = Duration::seconds(10);
  Duration redis_leader_timeout = Duration::millis(2'500);
  Duration client_stall_max = Duration::seconds(30);  // of input; output may stall twice as long
};
ClusterOptions draw_cluster(Spec& spec);
// The limits that decide how an entry applies.
partition::Limits replicated_limits(const ClusterOptions& options);
// The time of the largest value on a link and a disk, and of its write with the slowest latencies.
Duration slowest_transfer(const Workload& workload, const WorldOptions& world);
Duration slowest_commit(const Workload& workload, const WorldOptions& world);
// Stretches Raft's and the clients' timeouts to what this world's latencies, disks and largest
// values allow: a cluster that could not elect anybody even without faults says nothing.
void fit_to_world(ClusterOptions& options, Workload& workload, const WorldOptions& world);

}  // namespace kahuna::sim
