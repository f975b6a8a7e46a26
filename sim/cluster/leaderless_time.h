// Sums the time in which some partition has no leader or is frozen. Leases and locks stand still
// meanwhile (docs/guides/keys.md), so model tests do not count it as a delay.
#pragma once

#include <algorithm>
#include <map>

#include "sim/cluster/cluster.h"

namespace kahuna::sim {

class LeaderlessTime final : private ClusterListener {
 public:
  // Adds to `sum`. All three outlive this object.
  LeaderlessTime(World& world, Cluster& cluster, Duration& sum)
      : world_(world), cluster_(cluster), sum_(sum) {
    cluster.observers.listen(this);
  }
  ~LeaderlessTime() override { cluster_.observers.unlisten(this); }
  LeaderlessTime(const LeaderlessTime&) = delete;
  LeaderlessTime& operator=(const LeaderlessTime&) = delete;

 private:
  void step(size_t node, const raft::Replica& replica) override {
    uint64_t& nodes = leaders_[replica.group()];
    const uint64_t bit = uint64_t{1} << node;
    const bool has_changed = replica.can_serve() != ((nodes & bit) != 0);
    if (has_changed) nodes ^= bit;
    if (has_changed || is_leaderless_ || cluster_.repartitions()) update();
  }

  void process(size_t node, bool) override {
    for (auto& [id, nodes] : leaders_) nodes &= ~(uint64_t{1} << node);
    update();
  }

  void update() {
    if (is_leaderless_) sum_ = sum_ + (world_.now() - updated_);
    updated_ = world_.now();
    is_leaderless_ =
        std::ranges::any_of(cluster_.observers.lineage().lives(), [this](const auto& each) {
          return !each.second.absorbed && (each.second.frozen() || leaders_[each.first] == 0);
        });
  }

  World& world_;
  Cluster& cluster_;
  Duration& sum_;
  std::map<PartitionId, uint64_t> leaders_;  // a bit for each node that serves as leader
  TrueTime updated_;
  bool is_leaderless_ = false;
};

}  // namespace kahuna::sim
