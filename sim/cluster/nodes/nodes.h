// The machines of the cluster, and the process that runs on each.
#pragma once

#include <ranges>

#include "sim/cluster/cluster_options.h"
#include "sim/cluster/nodes/run_state.h"
#include "sim/world/sim_disk_sync.h"

namespace kahuna::sim {

class Nodes {
 public:
  static constexpr uint16_t kPort = 2073;  // where the founders listen

  // Decides how a process starts, and learns of its end.
  class Supervisor {
   public:
    virtual ~Supervisor() = default;
    virtual bool prepare_start(size_t node) = 0;  // false: the node stays down for now
    virtual void before_start(size_t node) = 0;
    virtual std::unique_ptr<node::Node> start_node(size_t node, Host& host) = 0;  // in its turn
    virtual bool may_garble() const = 0;  // a write, at a power loss
    virtual void after_crash(size_t node, uint64_t boot) = 0;
    virtual void on_emptied(size_t node) = 0;
  };
  struct Slot {
    NodeHandle handle;
    std::string name;
    Address address;
    NodeId id;                                 // of its directory; none: not known yet
    std::unique_ptr<SimSyncFileSystem> files;  // for RocksDB
    std::unique_ptr<node::Node> node;
    engine::Engine* engine = nullptr;  // valid while the node is booted
    std::string last_fatal;
    bool frozen = false;  // it does not start again
    bool stopping = false, booted_once = false;
    uint64_t starts = 0, directory_starts = 0;
    EventId restart = 0;
  };

  Nodes(World& world, const ClusterOptions& options, RandomStream& random, RunState& run,
        Supervisor& supervisor);

  size_t size() const { return slots_.size(); }
  auto all() const { return std::views::iota(size_t{0}, size()); }
  const Slot& operator[](size_t node) const { return slots_[node]; }
  NodeHandle handle(size_t node) const { return slots_[node].handle; }
  SimDisk& disk(size_t node) const { return world_.disk(handle(node)); }
  std::vector<Address> addresses() const;
  bool up(size_t node) const { return world_.running(handle(node)); }
  bool still_runs(size_t node, uint64_t start) const {
    return slots_[node].starts == start && up(node);
  }
  bool is_ready(size_t node) const { return slots_[node].node && slots_[node].node->booted(); }
  bool is_founded() const;  // some node has served
  // A stream for the node's present start.
  RandomStream dice(std::string_view domain, size_t node) const {
    return world_.random(domain, uint64_t{node} << 32 | slots_[node].starts);
  }
  // Null when the node is down or booting, or does not host the partition.
  const raft::Replica* replica(size_t node, PartitionId id) const {
    return is_ready(node) ? slots_[node].node->replica(id) : nullptr;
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
  Result<uint64_t> state_digest(size_t node, PartitionId id) const;
  // As in its replica of meta; the default when it is down or booting.
  placement::Leaders leader_policy(size_t node) const;
  uint64_t record_bytes(size_t node) const;  // of users' records in its engine

  void restart(size_t node);  // does nothing when it runs, or is frozen
  void restart_later(size_t node);
  void crash(size_t node, CrashKind kind);
  void stop(size_t node, Callback<void()> done);  // as in FaultTarget
  void halt(size_t node, const Error& error);     // crash() must follow
  // Kills or pauses the node, or cuts it off (drawn), permanently.
  void freeze(size_t node);
  void set_frozen(size_t node, bool frozen) { slots_[node].frozen = frozen; }
  void set_id(size_t node, NodeId id) { slots_[node].id = id; }
  void set_engine(size_t node, engine::Engine* engine) { slots_[node].engine = engine; }
  void open_files(size_t node) {
    slots_[node].files = std::make_unique<SimSyncFileSystem>(world_, handle(node));
  }
  void empty_directory(size_t node);
  void change_port(size_t node) { ++slots_[node].address.port; }
  void swap_hosts(size_t one, size_t other);
  // Asks the leader of the latest term. False: there is none, it is `to`, or either does not run.
  bool move_leader(PartitionId id, size_t to);
  // The node sends an admin command to the leader of meta. False: the node does not run.
  bool send_command(size_t node, const std::string& text);

 private:
  size_t draw_loops(size_t node) const;

  World& world_;
  const ClusterOptions& options_;
  RandomStream& random_;
  RunState& run_;
  Supervisor& supervisor_;
  std::vector<Slot> slots_{options_.nodes};
};

}  // namespace kahuna::sim
