// A cluster of real nodes (kahuna/node) and real clients (kahuna/client) on the machines of a
// World. It joins its parts, each of which uses only earlier ones, and supervises the processes.
// A node that reports a fatal error is taken down, and starts again after a while. An error that
// nothing in the run can excuse is a violation.
#pragma once

#include "sim/cluster/injectors/growth.h"
#include "sim/cluster/observers/observers.h"
#include "sim/cluster/plan_target.h"

namespace kahuna::sim {

class Cluster final : private Nodes::Supervisor {
  World& world_;
  const ClusterOptions options_;
  WorkloadState& workload_;
  RandomStream random_ = world_.random("cluster");
  std::vector<node::Founder> restored_;  // the founders after refound()

 public:
  // Everything outlives the cluster. Adds the machines to the world: nodes first, then clients.
  Cluster(World& world, const ClusterOptions& options, WorkloadState& workload);
  ~Cluster() override;

  void start();
  void run_clients() { clients.run(inspector.keys_in(observers.lineage().living())); }
  void calm_down();  // ends the first phase
  const ClusterOptions& options() const { return options_; }
  bool repartitions() const { return options_.repartitions.on; }
  // Ends all nodes and empties the disks of the founders, on which `write` then makes the directories
  // of a new cluster. No checker looks inside that cluster. False: `write` has failed.
  bool refound(const std::vector<size_t>& founders, const std::function<bool()>& write);
  // Opens the store for a process of `write` that has just been started on the node's machine.
  node::OpenEngine engine_of(size_t node);

  RunState run{world_};
  Nodes nodes{world_, options_, random_, run, *this};
  Clients clients{world_, options_, workload_, run};
  Members members{world_, options_, run, nodes, clients};
  Upgrades upgrades{options_, run, nodes, clients};
  DiskFaults disks{world_, options_, random_, run, nodes, members};
  Clones clones{world_, run, nodes, disks, std::bind_front(&Cluster::clone_options, this)};
  SecondCluster second{world_, run, nodes, members, std::bind_front(&Cluster::clone_options, this)};
  Growth growth{world_, options_, run, nodes, members};
  AimedCrashes crashes{world_, options_, run, nodes, disks};
  Observers observers{world_, options_, workload_, run, nodes, members, upgrades, disks, crashes};
  Inspector inspector{world_, options_, workload_, run, nodes, members, disks, observers.lineage()};
  PlanTarget target{options_, run, nodes, clients, members, disks, clones, second,
                    observers.lineage(), inspector};

 private:
  bool prepare_start(size_t node) override;
  void before_start(size_t node) override;
  std::unique_ptr<node::Node> start_node(size_t node, Host& host) override;
  bool may_garble() const override;
  void after_crash(size_t node, uint64_t boot) override;
  void on_emptied(size_t node) override { disks.drop_images(node); }
  void on_fatal(size_t node, const Error& error);
  node::Options clone_options(size_t node, SimSyncFileSystem* files);
  // In cluster_options.cc.
  node::Options node_options(size_t node);
  node::OpenEngine engine_on(SimSyncFileSystem* files, engine::Pace pace,
                             std::shared_ptr<std::atomic<uint32_t>> backlog_percent = {}) const;
  Duration draw_election_timeout(size_t node) const;
  engine::Pace flush_pace(size_t node) const;
};

}  // namespace kahuna::sim
