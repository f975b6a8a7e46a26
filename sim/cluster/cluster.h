// A cluster of real nodes (kahuna/node) and real clients (kahuna/client) on the machines of a
// World, watched by the judges that look inside: Raft's invariants after every step, equal
// application on every replica, equal rows at the end.
//
//   U1 a node that reports a fatal error is taken down and, after a while, started again, as a
//      supervisor would; an error that nothing in the run can excuse is a violation;
//   U2 the first violation stops the world;
//   U3 client machines never crash; their clients come and go (workload.h).
#pragma once

#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "kahuna/node/node.h"
#include "kahuna/partition/format/map.h"
#include "kahuna/raft/invariants.h"
#include "sim/cluster/observers/cluster_applies.h"
#include "sim/cluster/injectors/cluster_damage.h"
#include "sim/cluster/observers/cluster_deadlines.h"
#include "sim/cluster/nodes/cluster_learners.h"
#include "sim/cluster/observers/cluster_log_time.h"
#include "sim/cluster/observers/index_checker.h"
#include "sim/cluster/observers/lineage.h"
#include "sim/faults/fault_atlas.h"
#include "sim/faults/fault_plan.h"
#include "sim/faults/spec.h"
#include "sim/workloads/workload.h"
#include "sim/world/sim_disk_sync.h"
#include "sim/world/world.h"

namespace kahuna::sim {

enum class EngineKind : uint8_t { kMemory, kRocks };

// Splits, merges and moves. As it stands here, all partitions stay as founded, on all nodes.
struct ReshapeOptions {
  bool on = false;
  size_t replicas = 0;  // of each partition, until a send_command changes it; 0: on all nodes
  bool thin = false;    // a partition may have one or two replicas, so no disk is harmed
  size_t zones = 0;
  placement::Policy policy;
  size_t content_bytes_max = 0;  // a partition of this size can still be merged
  size_t crashes = 0;            // so many aim at a Moment
};
ReshapeOptions draw_reshapes(Spec& spec, bool by_default);

// A step of a replica in a split, a merge or a move.
enum class Moment : uint8_t { kSplit, kBirth, kFreeze, kAbsorb, kVacate };

struct ClusterOptions {
  ReshapeOptions reshapes;
  size_t nodes = 3;
  size_t vacancies = 0;  // machines of these, the last, on which there is no member at first
  size_t groups = 1;     // user partitions
  EngineKind engine = EngineKind::kMemory;
  size_t loops = 1;         // event loops of a node, at most
  bool loops_vary = false;  // each start of a node draws how many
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
  Duration flush_takes;  // longest delay of each step of a flush (engine::Pace) in the first phase
  size_t salvage_batch_bytes = size_t{1} << 20;  // of a damaged engine, copied at once
  Duration sign_of_life_interval = Duration::seconds(2);
  Duration quiet_probe_interval = Duration::seconds(10);
  Duration campaign_pace = Duration::micros(150);
  // Exactly-once records kept per partition: few, so that retries come after theirs is gone.
  size_t operation_records_max = partition::kOperationRecordsMax;
  size_t index_step = 1024;      // partition::Limits
  size_t heads_max = 64 * 1024;  // recently used positions that an event loop has in memory
  size_t journal_pending_bytes = size_t{64} << 20, recovery_bytes = size_t{64} << 20;
  size_t loop_frame_bytes = size_t{32} << 20;  // peers' messages from loop to loop
  size_t loop_links_max = 4096;
  Duration follower_apply_delay = Duration::millis(4);
  size_t request_memory_bytes = size_t{512} << 20;
  size_t answer_bytes = size_t{16} << 20;      // node::Options::answer_bytes_max
  // Connections a node accepts beyond one for each machine of the run, and all that it accepts for HTTP; 0 = as in
  // production.
  size_t sessions_spare = 0;
  Duration http_idle_max;  // of the port for HTTP, in runs that have one: idle connections are closed after it
  node::SlowDisk::Options slow_disk;  // when a leader gives way to nodes with quicker disks
  // A node that is asked to stop has stopped by then, or the run has failed; zero: whenever it
  // does. Only where nothing that disks or clocks may do can hold it up.
  Duration stop_max;
  Duration restart_min = Duration::millis(50), restart_max = Duration::seconds(2);
  // Each machine's first so many starts are of the program of the first release, as far as the
  // cluster can tell.
  uint64_t older_programs = 0;
  // Older members serve only registers, so a run with other workloads upgrades them. A lost member
  // would hold the cluster's level down, so no disk is harmed until the level has risen.
  bool upgrades = false;
  bool holds_level = false;  // newer programs start with --hold-level
  // What damage may hit (fault_atlas.h).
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
  // Who comes in place of a member that was removed listens at another address, so that a client
  // that knows the founders only must be told.
  bool joins_elsewhere = false;
  // One founder (drawn) is at another address at some of its starts, while the others' flags say
  // where it was.
  bool restarts_elsewhere = false;
  // Some of those who come wait until somebody asks for them, and some of these learn at first.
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
  // The judge has connections from the first phase, and waits for an operation no longer than this,
  // which is less than it waits for an attempt; zero = it connects in the second phase, patiently.
  Duration judge_timeout;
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
  Duration request_timeout = Duration::seconds(10);
  Duration client_stall_max = Duration::seconds(30);  // of input; output may stall twice as long
};
ClusterOptions draw_cluster(Spec& spec);
// Stretches Raft's and the clients' patience to what this world's latencies, disks and largest
// values allow: a cluster that could not elect anybody even without faults says nothing.
void fit_to_world(ClusterOptions& options, Workload& workload, const WorldOptions& world);

// Sees what happens inside, and changes nothing.
class ClusterListener {
 public:
  virtual ~ClusterListener() = default;
  // Inside the node's turn: after every step of a replica, and before a message leaves.
  virtual void step(size_t node, const raft::Replica& replica) { (void)node, (void)replica; }
  virtual void message(size_t node, const raft::Message& message) { (void)node, (void)message; }
  // A process was started there, or has ended.
  virtual void process(size_t node, bool up) { (void)node, (void)up; }
};

// How the node that takes the place of a member comes: it asks by itself; it waits until somebody
// asks for it, to vote; or to learn, until somebody asks that it vote; or nobody comes, until one
// is asked to. kAsFounder: it starts with the founders' settings, as a pod of a StatefulSet does.
enum class Coming : uint8_t { kAsks, kWaits, kLearns, kNobody, kAsFounder };

struct Violation {
  std::string kind;  // "raft", "apply", "convergence", "fatal", ...
  std::string text;
};

class Cluster final : public FaultTarget {
 public:
  // Everything outlives the cluster. Adds the machines to the world: nodes first, then clients.
  Cluster(World& world, ClusterOptions options, WorkloadState& workload);
  ~Cluster() override;
  Cluster(const Cluster&) = delete;
  Cluster& operator=(const Cluster&) = delete;

  // They outlive the cluster, or are taken back.
  void listen(ClusterListener* listener) { listeners_.push_back(listener); }
  void unlisten(ClusterListener* listener) { std::erase(listeners_, listener); }
  // `hold` makes an in-code fault point fire at every hit on a node, or ends that. The cluster calls
  // it while the world runs.
  using HoldPoint = std::function<void(std::string_view point, size_t node, bool on)>;
  void hold_points_by(HoldPoint hold) { hold_point_ = std::move(hold); }
  void start();
  // Clients issue what the workload says, from now on. A judge with a timeout of its own reads once
  // from every partition.
  void run_clients();
  void stop_clients();
  // Ends the processes of all clients, the judge's too.
  void close_clients();
  size_t open_operations() const;
  // Whether a client that still exists waits for the operation.
  bool is_open(OperationNumber operation) const;

  // --- machines ---
  size_t nodes() const override { return slots_.size(); }
  NodeHandle handle(size_t node) const override { return slots_[node].handle; }
  bool up(size_t node) const override { return world_.running(slots_[node].handle); }
  bool is_ready(size_t node) const override { return slots_[node].node && slots_[node].node->booted(); }
  void crash(size_t node, CrashKind kind) override;
  void stop(size_t node, Callback<void()> done) override;
  bool move_leader(RandomStream& dice, std::string& text) override;
  bool replace_member(RandomStream& dice, std::string& text) override;
  // The cluster is asked to remove the member there until it has; a new one then joins from there.
  // `dead`: it is lost at once, with its disk. Nothing else may be on its way there.
  void remove_member(size_t node, bool dead);
  // How the next one comes from there, whatever is drawn.
  void comes_next(size_t node, Coming how) { slots_[node].next = how; }
  // While they are down: the node gets another address; two get each other's.
  void move(size_t node);
  void swap_addresses(size_t one, size_t other);
  // No member is there, nor on its way.
  bool vacant(size_t node) const { return slots_[node].vacant; }
  // Where none is, a node starts and joins.
  void add_member(size_t node);
  // The cluster is asked to let the learner there vote, until it has taken that in.
  void promote_member(size_t node);
  // A learner is there, or on its way: nothing else is recorded.
  bool learns(size_t node) const { return slots_[node].learns; }
  bool members_changed() const { return members_changed_; }
  // Every node that was not lost is a member, and all partitions have exactly the members as
  // voters, and learners.
  bool members_settled() const;
  NodeId member(size_t node) const { return slots_[node].id; }
  const Address& address(size_t node) const { return slots_[node].address; }
  // Asks the leader of the latest term; false when there is none, or it is `to`, or either does not
  // run.
  bool move_leader(PartitionId id, size_t to);
  // Does nothing when it runs, or is frozen.
  void restart(size_t node) override;
  // Faults of the plan, as far as the atlas allows. A wiped node forgets only when all have booted
  // once: who was never founded has nothing to lose, and would found another cluster. One that is
  // rolled back does when each of the others has on record that it booted since; nobody could know
  // it otherwise.
  bool damage(size_t node, FaultKind kind, RandomStream& dice, std::string& text) override;
  bool may_forget(size_t node, FaultKind kind) override;
  void forget(size_t node, FaultKind kind) override;
  // What happens to the disk of a node that is down, whatever the atlas says. Damage: some written
  // sector of its journal (of its newest batch, when asked) rots, or cannot be read any more; false
  // when there is none. Wipe: an empty disk. Roll back: the disk as it was in an earlier boot. A
  // node that was wiped or rolled back may refuse to boot, or wait.
  bool damage(size_t node, bool newest = false);
  // Both copies of the newest batch; some bits of the engine's files.
  bool lose_newest(size_t node, uint64_t batches = 1);
  // The body of a batch with this entry rots; the node may run. False: none was found.
  bool lose_entry(size_t node, PartitionId partition, raft::LogPosition entry);
  // Its journals, which somebody removes.
  void lose_journals(size_t node);
  // Some written sector of a journal rots; the node may run.
  bool rot(size_t node);
  bool damage_engine_of(size_t node, size_t bits);
  void wipe(size_t node);
  void roll_back(size_t node, const DiskImage& image);
  // Frozen for good: dead, stopped, or cut off from everybody (drawn).
  void freeze(size_t node);
  // Every later start is of the current program.
  void upgrade() { is_upgraded_ = true; }
  // After upgrade(): kills and starts the nodes that still run an older one.
  void finish_upgrade();
  // Every later start is of the older program, until upgrade(). False: no hold is on record.
  bool downgrade();
  void release_level();
  // Clones (cluster_copies.cc). A clone restarts until calm_down(), and must never take part in a
  // partition. `keeps_address`: it advertises the address of its original.
  bool clone(RandomStream& dice, std::string& text) override;
  void add_clone(size_t node, const DiskImage& image, const std::vector<size_t>& unreachable,
                 bool keeps_address);
  // The first phase is over: no crashes of the cluster's own any more.
  void calm_down();

  // --- splits, merges and moves (cluster_split_merge.cc, cluster_placement.cc) ---
  bool reshapes() const { return options_.reshapes.on; }
  bool reshape(RandomStream& dice, std::string& text) override;
  // The node sends the wish to the leader of meta. False: the node does not run.
  bool send_command(size_t node, const std::string& text);
  // A key that clients have used lately, or the start of its bucket.
  std::string draw_busy_key(RandomStream& dice) const;
  const Lineage& lineage() const { return lineage_; }
  uint64_t moments(size_t node, Moment moment) const;
  // No wish has left a partition, or can leave one, with too few voters to lose a node.
  bool can_spare_a_node() const;
  // The first thing that is not at rest on the healed nodes: a map that differs from the truth, a
  // frozen partition, members that meta does not want, or rows without a replica.
  std::optional<std::string> misplaced() const;
  // Of users' records in the node's engine.
  uint64_t record_bytes(size_t node) const;

  // --- restore (cluster_restore.cc) ---
  // Ends all nodes and empties the disks of the founders, on which `write` then makes the directories
  // of a new cluster. No checker looks inside that cluster. False: `write` has failed.
  bool refound(const std::vector<size_t>& founders, const std::function<bool()>& write);
  // Opens the store for a process of `write` that has just been started on the node's machine.
  node::OpenEngine engine_of(size_t node);
  const std::string& name(size_t node) const { return slots_[node].name; }
  std::vector<Address> addresses() const;

  // --- judging ---
  const std::optional<Violation>& violation() const { return violation_; }
  void report(std::string kind, std::string text);
  // Asked after every event: reports a world whose time stands still.
  bool stuck();
  // A client of the judge's own, on a machine of its own that no fault touches.
  ClientDriver& judge();
  NodeHandle judge_handle() const;
  // A key in each of the partitions, but for narrow ones that splits have made.
  std::vector<std::string> keys_in(const std::vector<PartitionId>& partitions) const;
  PartitionId partition_of(std::string_view key) const;
  bool all_booted(const std::vector<size_t>& nodes) const;
  // User partitions that a majority of all replicas hosts on those nodes, which have booted, and
  // whose logs are whole or can become so. A replica that is not hosted by a node that boots is
  // reported.
  std::vector<PartitionId> hosted_by(const std::vector<size_t>& nodes);
  // Damaged logs on those nodes are whole again, or cannot become so: see beyond_repair().
  bool repaired(const std::vector<size_t>& nodes) const;
  // Replicas on those nodes hold the same rows. The text says what differs.
  std::optional<std::string> differences(const std::vector<size_t>& nodes,
                                         const std::vector<PartitionId>& partitions);
  // Nothing is in flight in those partitions: logs are equal, committed and applied to their end.
  bool settled(const std::vector<size_t>& nodes, const std::vector<PartitionId>& partitions) const;
  std::string describe() const;
  // Null when the node is down or booting, or does not host the partition.
  const raft::Replica* replica(size_t node, PartitionId id) const {
    const Slot& slot = slots_[node];
    return slot.node && slot.node->booted() ? slot.node->replica(id) : nullptr;
  }
  // Null also when the replica has no state.
  const partition::StateMachine* state(size_t node, PartitionId id) const {
    return replica(node, id) ? slots_[node].node->state(id) : nullptr;
  }
  // Applied there; none when it is down or has no state.
  std::optional<LogTime> log_time(size_t node, PartitionId id) const {
    const partition::StateMachine* held = state(node, id);
    return held ? std::optional(held->log_time()) : std::nullopt;
  }
  // Node::open_work(), and the intents of its replicas. The node has booted.
  std::vector<std::pair<std::string_view, size_t>> open_work(size_t node) const;
  uint64_t applied_entries() const { return applies_.applied(); }
  uint64_t rotten() const { return rotten_; }
  // What the node has told people of damage.
  const std::vector<std::string>& damage_told(size_t node) const {
    return slots_[node].damage_told;
  }
  // The node has forgotten what it promised.
  bool forgot(size_t node) const { return slots_[node].forgot; }
  // The plan has damaged what a node cannot start without, noticed or not.
  bool is_damaged() const;
  // Some node has not yet repaired a garbled write, for which it may need all other voters.
  bool has_garbled_log() const;
  // Some disk has lost anything at all.
  bool is_harmed() const;
  // Some node says that damage keeps it from serving: it refused to start, or a log or a state of
  // its is not whole.
  bool is_hurt() const;
  // Some partition has to wait for ever, and with it those who are to leave: see beyond_repair().
  bool waits_for_what_is_lost() const;

 private:
  struct Slot;
  class Watcher;  // node::Observer of one process
  struct Slot {
    NodeHandle handle;
    std::string name;
    std::unique_ptr<Watcher> watcher;
    std::unique_ptr<SimSyncFileSystem> files;  // for RocksDB
    std::unique_ptr<node::Node> node;
    engine::Engine* engine = nullptr;  // valid while the node is booted
    std::map<Moment, uint64_t> moments;
    std::string last_fatal;
    bool frozen = false;
    bool stopping = false;  // was asked to
    bool damaged = false;   // by the plan
    bool lost = false;      // ... so that it refuses to boot
    bool forgot =
        false;  // ... so that it has forgotten what it promised: whatever it says, it may not serve
    bool engine_damaged = false;
    bool was_garbled = false;
    std::vector<std::string> damage_told;  // by the node, all of it
    NodeId id;                             // of its directory; none when not known yet
    bool joins = false;                    // it is no founder
    bool vacant = false;                   // nobody is there, or on the way
    Coming coming = Coming::kAsks;
    std::optional<Coming> next;
    bool added = true;    // whoever is to ask for it has
    bool learns = false;  // let in as a learner
    bool rises = false;   // ... and asked to vote, which is not recorded yet
    Address address;
    bool leaving = false;   // is being removed
    bool removed = false;   // ... which is recorded
    bool departed = false;  // ... and the node there has stopped for good
    uint64_t directory_starts = 0;
    EventId restart = 0;
    uint64_t starts = 0;
    uint64_t crashes = 0;
    std::optional<DiskImage> image;  // of an earlier boot,
    uint64_t image_boot = 0;         // this one
    std::optional<DiskImage> snapshot;  // taken while it ran
    bool booted_once = false;
    bool is_older = false;     // the last start was of an older program
    bool begins_anew = false;  // its operator is about to give it an empty directory
    bool began_anew = false;
  };
  struct Clone {
    size_t original = 0;
    NodeHandle handle;
    bool keeps_address = false;
    std::unique_ptr<node::Observer> checker;
    std::unique_ptr<SimSyncFileSystem> files;
    std::unique_ptr<node::Node> node;
  };
  struct ClientSlot {
    NodeHandle handle;
    std::unique_ptr<ClientDriver> driver;
  };

  static constexpr uint16_t kPort = 2073;  // where the founders listen

  node::Options node_options(size_t node);
  node::OpenEngine engine_on(SimSyncFileSystem* files, engine::Pace pace) const;
  // Takes a snapshot if there is none. True: all other members can prove that it is outdated.
  bool has_outdated_snapshot(size_t node);
  void start_clone(size_t number);
  void end_clone(size_t number);
  void check_level(const raft::Entry& entry);  // of meta
  node::OpenEngine fill_disk_of_a_salvage(size_t node, node::OpenEngine open);
  size_t draw_loops(size_t node) const;
  Duration draw_election_timeout(size_t node) const;
  engine::Pace flush_pace(size_t node) const;
  void add_client(std::string name);
  void build(size_t node);
  void on_fatal(size_t node, const Error& error);
  void judge_fatal(size_t node, const Error& error);
  void founded_without(size_t node);
  void judge_scrub(size_t node, std::string_view text);
  void restart_later(size_t node);
  void give_address(size_t node);
  void move_at_restart(size_t node);
  void on_installing(size_t node);
  void crash_while_flushing(size_t node);
  // Called after every step of a replica that leads.
  void on_leader(const raft::Replica& leader);
  void lose_state(size_t node);
  std::string draw_wish(RandomStream& dice) const;
  void on_moment(size_t node, Moment moment);
  // The node is to have a replica, by the members that the partition has applied.
  bool belongs(size_t node, PartitionId id) const;
  bool is_as_wanted(PartitionId id, const std::vector<NodeId>& named) const;
  std::optional<std::string> misplaced(size_t node) const;
  void disturb_founding();
  void damage_founder(size_t node, uint64_t how);
  // Members (cluster_members.cc).
  // The judge asks until it is so, and then calls `done`, or nobody wants it any more.
  void ask(std::string send_command, std::function<bool()> wanted, std::function<void()> done);
  void ask_to_add(size_t node);
  void comes(size_t node);
  size_t founders() const { return std::min(slots_.size() - options_.vacancies, raft::kVotersMax); }
  size_t members() const;  // whoever is not vacant
  size_t voters() const;
  bool may_start(size_t node);
  void empty_directory(size_t node);
  bool is_founded() const;  // some node has served
  bool may_harm();
  // Without an atlas nobody might be left who knows in which boot a node was that was rolled back
  // since.
  bool may_damage();
  bool may_roll_back();
  Result<uint64_t> state_digest(size_t node, PartitionId id);
  // At the end of a process: the plan's damage, and an image.
  void damage_at_crash(size_t node);
  void on_acknowledgement(size_t node);
  void rot_newest_batch(size_t node);
  void keep_image(size_t node, uint64_t boot);
  // A sector of the journal, by the atlas.
  std::optional<std::string> damage_journal_of(size_t node, Damage how, RandomStream& dice);
  bool arm_misdirection(size_t node, RandomStream& dice, std::string& text);
  // The boot of `of` that the replica of meta on `at` has on record.
  std::optional<uint64_t> boot_known(size_t at, NodeId of);
  // A log or a state on these nodes has lost what none of them holds intact, and too few of the
  // others are whole to settle it without that replica: rightly, the partition waits.
  bool beyond_repair(PartitionId id, const std::vector<size_t>& nodes) const;

  World& world_;
  const ClusterOptions options_;
  WorkloadState& workload_;
  RandomStream random_, crashing_, imaging_, deposing_, reshaping_;
  FaultAtlas atlas_;
  Lineage lineage_;
  std::vector<Slot> slots_;
  std::vector<ClientSlot> clients_;
  std::vector<Clone> clones_;
  raft::InvariantChecker invariants_;
  AppliedEntries applies_;
  LogTimes log_times_;
  Deadlines deadlines_;
  IndexChecker indexes_;
  Learners learners_;
  HoldPoint hold_point_;
  std::map<PartitionId, Term> led_;  // the latest term in which somebody was seen to lead
  std::optional<Violation> violation_;
  std::vector<ClusterListener*> listeners_;
  size_t judge_ = 0;  // index of the last client
  uint64_t rotten_ = 0;
  size_t crashes_installing_ = 0, crashes_flushing_ = 0, deposed_lose_state_ = 0;  // left
  size_t crashes_reshaping_ = 0;                                                   // left
  bool calm_ = false;
  bool is_upgraded_ = false;
  bool is_hold_recorded_ = false, is_downgraded_ = false, is_released_ = false;
  std::vector<node::Founder> restored_;  // the founders after refound()
  bool members_changed_ = false;
  bool moved_ = false;   // some node is at another address than it was founded with
  bool harmed_ = false;  // something durable was damaged or lost, or will be
  bool damaged_ = false, rolled_back_ = false;
  bool has_aimed_at_newest_ = false;
  bool disk_filled_ = false;     // of a node that sets up a new engine; once
  TrueTime instant_;             // when time last moved
  uint64_t instant_events_ = 0;  // events until then
};

}  // namespace kahuna::sim
