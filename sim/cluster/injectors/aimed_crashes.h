// Crashes at the moments that a crash at a random time seldom hits.
#pragma once

#include "sim/cluster/injectors/disk_faults.h"

namespace kahuna::sim {

class AimedCrashes {
 public:
  AimedCrashes(World& world, const ClusterOptions& options, const RunState& run, Nodes& nodes,
               DiskFaults& disks)
      : world_(world), options_(options), run_(run), nodes_(nodes), disks_(disks) {}

  // `hold` makes a fault point fire at every hit on a node, or ends that.
  using HoldPoint = std::function<void(std::string_view point, size_t node, bool on)>;
  void hold_points_by(HoldPoint hold) { hold_point_ = std::move(hold); }

  void disturb_founding();
  void crash_while_flushing(size_t node);
  void on_acknowledgement(size_t node);
  void crash_if_installing(size_t node, const raft::Replica& replica);
  void on_leader(const raft::Replica& leader);  // after each of its steps
  void on_repartitioning(size_t node);          // a step of a split, a merge or a move

 private:
  void rot_newest_batch(size_t node);
  void lose_state(size_t node);

  World& world_;
  const ClusterOptions& options_;
  const RunState& run_;
  Nodes& nodes_;
  DiskFaults& disks_;
  RandomStream crashing_ = world_.random("crash-installing"), deposing_ = world_.random("deposed");
  RandomStream repartitioning_ = world_.random("crash-repartitioning");
  HoldPoint hold_point_;
  std::map<PartitionId, Term> led_;  // the latest term with a leader
  bool has_aimed_at_newest_ = false;
  // The crashes that are left.
  size_t crashes_installing_ = options_.crashes_installing;
  size_t crashes_flushing_ = options_.engine == EngineKind::kRocks ? options_.crashes_flushing : 0;
  size_t crashes_repartitioning_ = options_.repartitions.crashes;
  size_t deposed_lose_state_ = options_.deposed_lose_state;
};

}  // namespace kahuna::sim
