// The settings of a node, and the observer through which the simulator checks its replicas.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "kahuna/engine/engine.h"
#include "kahuna/journal/journal.h"
#include "kahuna/node/api/backup_schedule.h"
#include "kahuna/node/api/frontend.h"
#include "kahuna/node/api/meter.h"
#include "kahuna/node/api/security.h"
#include "kahuna/partition/state/state_machine.h"
#include "kahuna/placement/policy.h"
#include "kahuna/raft/replica.h"
#include "runtime/fiber.h"
#include "runtime/host.h"

namespace kahuna::node {

class FairShares;  // memory/fair_shares.h

struct Founder {
  std::string name;
  Address address;
};

using OpenEngine = std::function<Result<std::unique_ptr<engine::Engine>>(Suspend, Host&, Fibers&,
                                                                         const std::string& dir)>;

// replica/disk/slow_disk.h explains the fields.
struct SlowDiskOptions {
  Duration after = Duration::millis(500);  // zero: no disk is ever slow
  Duration wait_min = Duration::millis(20);
  Duration pause = Duration::seconds(10);
};

struct Options {
  std::string name;     // unique in the cluster; letters, digits, '-', '_', '.'
  Address listen;       // native protocol: clients and peers
  std::string version;  // of the program; only shown
  // The address that this node advertises. None: its entry in `founders`, or else `listen`.
  std::optional<Address> advertise;
  // The same list on every founding node. After the founding its names are ignored. Its addresses are tried
  // until a member advertises another one.
  std::vector<Founder> founders;
  // This node listens at another address than its entry in `founders`. After the founding, `listen` counts.
  bool founder_entry_outdated = false;
  // Instead of founders: this node joins a cluster through these nodes. None: it waits until it is added.
  bool joins = false;
  std::vector<Address> join;
  size_t partitions = 16;  // user partitions of a cluster that this node helps to found
  size_t replicas = 0;     // ... and replicas of each; 0: one on every node
  placement::Policy placement;
  std::string zone;  // nodes that may fail together share one; written like a name, or empty
  raft::Options raft;
  journal::Options journal;
  // Larger values are refused. A segment of the journal must hold a command with two of them.
  size_t value_bytes_max = partition::kValueBytesMax;
  Duration retention = Duration::seconds(600);  // so far back every snapshot can be read
  // For so long after its last write a node keeps its timestamp fresh (clock/timestamps.h).
  Duration keep_fresh = Duration::seconds(600);
  partition::Limits limits;  // of records: the same on every node, and never changed
  // The next three are those of each event loop. Ephemeral keys may also use what other loops leave free.
  size_t event_bytes = size_t{64} << 20;       // of key events, kept for watches
  size_t ephemeral_bytes = size_t{256} << 20;  // of ephemeral keys and locks
  size_t cache_bytes = size_t{256} << 20;      // of recently used keys, and exactly-once records
  size_t memory_bytes = 0;                     // from which all sizes follow; only shown
  Duration request_timeout = Duration::seconds(10);  // of a request that names none
  // Applied state is saved to the engine in the background when so many entries, or bytes, are unsaved. At
  // unsaved_factor times as many, applying waits for the engine. Higher values merge more writes of one key.
  size_t save_entries = 32'768;
  size_t save_bytes = size_t{16} << 20;
  size_t unsaved_factor = 4;
  // A follower collects committed commands for so long, and applies them together.
  Duration follower_apply_delay = Duration::millis(4);
  // Limits of the flushed log that is kept for lagging replicas: per partition, and for all partitions of a
  // loop. Beyond any of them the log is compacted, and those replicas need a snapshot.
  size_t log_keep_bytes = size_t{64} << 20;
  size_t log_keep_entries = 1'000'000;
  size_t log_keep_total_bytes = size_t{1} << 30;
  size_t snapshot_part_bytes = size_t{256} << 10;  // rows in one message of a snapshot, about
  size_t snapshot_bytes_per_second =
      size_t{16} << 20;  // sent by one loop, so that others are served; more if needed
  size_t flush_bytes = size_t{64} << 20;            // engine flush when so much was applied
  Duration flush_interval = Duration::seconds(60);  // ... or this long after the first write
  // Quiet groups: how often nodes probe each other, and how often a loop wakes one group to check its leader.
  Duration sign_of_life_interval = Duration::seconds(2);
  Duration quiet_probe_interval = Duration::seconds(10);
  // The interval between the campaigns of the replicas of one loop.
  Duration campaign_pace = Duration::micros(150);
  // When this node's disk is too slow for it to lead, and how often that may move a partition.
  SlowDiskOptions slow_disk;
  // The scrubber verifies stored data at this rate (above 0), and starts at this interval; zero: never.
  size_t scrub_bytes_per_second = size_t{16} << 20;
  Duration scrub_interval = Duration::seconds(24 * 60 * 60);
  // Limit of the bytes that one event loop queues for another: of peer messages, of requests, and of responses.
  // The excess is dropped or refused. One frame of each peer is always accepted.
  size_t loop_frame_bytes_max = size_t{32} << 20;
  // Limit of the connections that the other loops dial to the peers, and of those that this node accepts from
  // theirs (serving/loop_links.h). Beyond it the main loops carry the traffic.
  size_t loop_links_max = 4'096;
  // A read ends with kOverloaded if so many bytes wait to be sent on its connection.
  size_t answer_bytes_max = size_t{16} << 20;
  // For the requests, replies and open transactions of all clients (runtime/memory_budget.h).
  size_t request_memory_bytes = size_t{512} << 20;
  codec::FrameConnection::ClientLimits client_limits{.input_timeout = Duration::seconds(30),
                                                     .output_timeout = Duration::seconds(60)};
  size_t requests_max = 65'536;  // in flight on each loop; beyond it kOverloaded
  // Limit of accepted connections. Beyond it long-idle ones are closed; if there are none, clients are refused.
  // The spare places are for nodes, and for connections before their handshake.
  size_t sessions_max = 20'000;
  size_t sessions_spare = 32;
  // Limit of the room that is kept for compactions (../disk_monitor.h); 0: there is no reserve.
  uint64_t disk_reserve_bytes = uint64_t{1} << 30;
  std::function<void(bool is_hung)> on_disk_hung;  // may be empty
  // The disk is full, with the reason; "": it has room again. May be empty.
  std::function<void(std::string_view why)> on_disk_full;
  // The disk has lost data, or the loss is repaired. May be empty.
  std::function<void(std::string_view text)> on_damage;
  // Another node is asked to lead a partition, because this one's disk is slow. May be empty.
  std::function<void(std::string_view text)> on_slow_disk;
  // A client's request took longer than that. May be empty.
  Duration slow_request = Duration::seconds(1);
  Meter::TellSlow on_slow_request;
  // The first client was refused for lack of room. May be empty.
  std::function<void()> on_crowded;
  // This node leads meta, and splits, merges or moves a partition for that reason. May be empty.
  std::function<void(std::string_view text)> on_placement;
  // A member has come back at another address. May be empty.
  std::function<void(std::string_view text)> on_moved;
  // A clone or a reverted directory of a member was refused. May be empty.
  std::function<void(std::string_view address, std::string_view text)> on_copy_refused;
  // The cluster's level waits for an operator's release (cluster/registry.h, Y4).
  bool holds_level = false;
  // A peer that this node cannot reach directly is dialed through a third node (relays.h).
  bool uses_relays = true;
  // This node reaches `peer` through `relay` now; "": directly again. May be empty.
  std::function<void(std::string_view peer, std::string_view relay)> on_relayed;
  // This node reaches too few members to serve with them, and why; "": it reaches enough again. May
  // be empty.
  std::function<void(std::string_view why)> on_cut_off;
  // Empty: this node takes no scheduled backups.
  TakeBackup take_backup;
  std::function<void(const Result<TakenBackup>&)> on_backup;  // may be empty
  Duration history_interval;  // between the samples for the dashboard; zero: there are none
  struct Process {
    double cpu_seconds = 0, start_seconds = 0;
    uint64_t resident_bytes = 0, virtual_bytes = 0, open_files = 0, open_files_max = 0;
    uint64_t dropped_log_lines = 0;
  };
  std::function<Process()> measure_process;  // for metrics; may be empty
  // The frontend for clients of the native protocol. Empty: the node talks to nodes only.
  OpenNativeFrontend open_door;
  std::vector<OpenFrontend> fronts;  // for other protocols
  Security security;
  // Opens the engine in that directory inside the node's: `engine_dir`, or one beside it.
  std::string engine_dir = "engine";
  OpenEngine open_engine;
  size_t salvage_batch_bytes = size_t{1} << 20;  // batch size for the copy of a damaged engine
  std::shared_ptr<FairShares> ephemeral_shares;  // set by the node, if it has several loops
};

// Adjusts a node's options. A log must hold the retained entries, those applied between two flushes, and more.
// Otherwise all writes would be refused while a replica is away.
Options fitted(Options options);

// Sees every replica after every turn that touched it, and every application of an entry. The
// simulator's invariant checkers; null in production.
class Observer {
 public:
  virtual ~Observer() = default;
  virtual void on_step(const raft::Replica& replica) = 0;
  // A message is about to leave; `replica` is its sender, as it is now.
  virtual void on_send(const raft::Replica& replica, const raft::Message& message) {
    (void)replica, (void)message;
  }
  // `state` is the one after it.
  virtual void on_apply(NodeId node, PartitionId group, const raft::Entry& entry,
                        const partition::Reply& reply, const partition::StateMachine& state) = 0;
  // The replica has given up its state, because it was removed from its group or its partition was absorbed. It
  // keeps its vote and the end of its log.
  virtual void on_vacated(NodeId node, PartitionId group) { (void)node, (void)group; }
  // A replica starts without the state that its engine once had.
  virtual void on_state_lost(NodeId node, PartitionId group) { (void)node, (void)group; }
  // The replica goes on from this state: its engine had it at the start, or a snapshot has brought
  // it.
  virtual void on_state(NodeId node, PartitionId group, const partition::StateMachine& state) {
    (void)node, (void)group, (void)state;
  }
};

}  // namespace kahuna::node
