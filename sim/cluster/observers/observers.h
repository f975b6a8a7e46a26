// Shows each step of each replica to the checkers, to the listeners and to the aimed crashes.
#pragma once

#include "kahuna/node/api/node_view.h"
#include "kahuna/partition/format/map.h"
#include "kahuna/raft/invariants.h"
#include "sim/cluster/injectors/aimed_crashes.h"
#include "sim/cluster/nodes/upgrades.h"
#include "sim/cluster/observers/cluster_applies.h"
#include "sim/cluster/observers/cluster_deadlines.h"
#include "sim/cluster/observers/downtime_checker.h"
#include "sim/cluster/observers/index_checker.h"
#include "sim/cluster/observers/lineage.h"
#include "sim/cluster/observers/loss_checker.h"
#include "sim/cluster/observers/read_checker.h"
#include "sim/cluster/observers/wait_checker.h"

namespace kahuna::sim {

// A step of a replica in a split, a merge or a move.
enum class Moment : uint8_t { kSplit, kOpenChild, kFreeze, kAbsorb, kVacate };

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

class Observers {
 public:
  Observers(World& world, const ClusterOptions& options, WorkloadState& workload, RunState& run,
            Nodes& nodes, const Members& members, Upgrades& upgrades, const DiskFaults& disks,
            AimedCrashes& crashes)
      : world_(world),
        options_(options),
        workload_(workload),
        run_(run),
        nodes_(nodes),
        members_(members),
        upgrades_(upgrades),
        disks_(disks),
        crashes_(crashes) {}

  // Listeners outlive this, or are taken back.
  void listen(ClusterListener* listener) { listeners_.push_back(listener); }
  void unlisten(ClusterListener* listener) { std::erase(listeners_, listener); }
  const Lineage& lineage() const { return lineage_; }
  const WaitChecker& waits() const { return waits_; }
  uint64_t moments(size_t node, Moment moment) const;
  uint64_t applied_entries() const { return applies_.applied(); }

  void before_start(size_t node);
  node::Observer* of(size_t node) { return watchers_[node].get(); }  // until after_crash()
  // A loop of the node opens its frontends. The main loop's view is read until after_crash().
  void on_open(size_t node, const node::NodeView& view);
  void after_crash(size_t node);

 private:
  class Watcher;

  void check_floor(size_t node, const node::NodeView& view);
  void observe_waits();

  World& world_;
  const ClusterOptions& options_;
  WorkloadState& workload_;
  RunState& run_;
  Nodes& nodes_;
  const Members& members_;
  Upgrades& upgrades_;
  const DiskFaults& disks_;
  AimedCrashes& crashes_;
  Lineage lineage_{partition::founding_descriptors(options_.groups)};
  raft::InvariantChecker invariants_;
  AppliedEntries applies_;
  ReadChecker reads_{applies_};
  LossChecker losses_;
  LogTimes log_times_{[this](size_t node) {
    return LogTimes::Clocks{world_.clock(nodes_.handle(node)).monotonic(world_.now()),
                            world_.fastest_clock()};
  }};
  Deadlines deadlines_;
  DowntimeChecker downtime_{options_.has_wrong_clock};
  IndexChecker indexes_;
  WaitChecker waits_;
  std::map<std::pair<size_t, Moment>, uint64_t> moments_;
  std::vector<ClusterListener*> listeners_;
  std::vector<std::unique_ptr<node::Observer>> watchers_{options_.nodes};
  std::vector<const node::NodeView*> views_ = std::vector<const node::NodeView*>(options_.nodes);
};

}  // namespace kahuna::sim
