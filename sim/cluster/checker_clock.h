// Checks how far the cluster's clock is ahead of true time, by the versions that clients were given.
// It may be 3 seconds ahead after meta has lost a leader, however often. A hand-over adds nothing.
// The wall clock of one machine may be wrong in any way. Other faults of clocks end the check.
#pragma once

#include <optional>

#include "sim/checkers/checker.h"
#include "sim/cluster/cluster.h"

namespace kahuna::sim {

struct ClockBounds {
  WallTime epoch;  // a right wall clock at true time 0
  Duration skew;   // of a wall clock at true time 0
  int64_t drift_ppb = 0;
  Time sound_until = Time::max();
  Time first_failover = Time::max();  // the first leader of meta that no hand-over has made
};
Judgement check_clock(const History& history, const ClockBounds& bounds);

// Finds the bounds of a run. Listens to the cluster for its own lifetime.
class ClockWatch final : public ClusterListener {
 public:
  // Call it before the world runs. Both outlive this object.
  ClockWatch(World& world, Cluster& cluster);
  ~ClockWatch() override;
  ClockWatch(const ClockWatch&) = delete;
  ClockWatch& operator=(const ClockWatch&) = delete;

  void step(size_t node, const raft::Replica& replica) override;
  ClockBounds bounds(const FaultPlan& plan) const;

 private:
  void compare_clocks();

  World& world_;
  Cluster& cluster_;
  ClockBounds bounds_;
  Time compared_at_;
  std::optional<size_t> wrong_node_;  // the first whose clock was wrong
  bool has_sole_voter_ = false;       // meta has had one, which may have no clock to compare with
  // The latest leader of meta, at its last step.
  Term term_;
  Index last_;
  bool is_handing_over_ = false;
  // Some leader has refused proposals since the previous hand-over; the count at that hand-over.
  bool is_stalled_ = false;
  uint64_t stalled_ = 0;
};

}  // namespace kahuna::sim
