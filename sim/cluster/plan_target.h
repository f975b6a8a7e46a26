// The cluster as the fault plan sees it. Draws the details of a fault, and refuses one that the
// cluster need not survive.
#pragma once

#include "sim/cluster/injectors/clones.h"
#include "sim/cluster/injectors/second_cluster.h"
#include "sim/cluster/observers/inspector.h"

namespace kahuna::sim {

class PlanTarget final : public FaultTarget {
 public:
  PlanTarget(const ClusterOptions& options, const RunState& run, Nodes& nodes,
             const Clients& clients, Members& members, DiskFaults& disks, Clones& clones,
             SecondCluster& second, const Lineage& lineage, const Inspector& inspector)
      : options_(options),
        run_(run),
        nodes_(nodes),
        clients_(clients),
        members_(members),
        disks_(disks),
        clones_(clones),
        second_(second),
        lineage_(lineage),
        inspector_(inspector) {}

  size_t nodes() const override { return nodes_.size(); }
  size_t founders() const override { return members_.founders(); }
  NodeHandle handle(size_t node) const override { return nodes_.handle(node); }
  bool up(size_t node) const override { return nodes_.up(node); }
  bool is_ready(size_t node) const override { return nodes_.is_ready(node); }
  void crash(size_t node, CrashKind kind) override { nodes_.crash(node, kind); }
  void stop(size_t node, Callback<void()> done) override { nodes_.stop(node, std::move(done)); }
  void restart(size_t node) override { nodes_.restart(node); }
  bool move_leader(RandomStream& dice, std::string& text) override;
  bool replace_member(RandomStream& dice, std::string& text) override;
  bool reshape(RandomStream& dice, std::string& text) override;
  bool clone(RandomStream& dice, std::string& text) override {
    return second_.inject(dice, text) || clones_.clone(dice, text);
  }
  bool damage(size_t node, FaultKind kind, RandomStream& dice, std::string& text) override {
    return disks_.damage(node, kind, dice, text);
  }
  // A group drops a silent voter before its replacement votes, and then needs both of the others.
  bool may_forget(size_t node, FaultKind kind) override {
    return inspector_.can_spare_a_node() && disks_.may_forget(node, kind, !clones_.empty());
  }
  void forget(size_t node, FaultKind kind) override { disks_.forget(node, kind); }

 private:
  std::string draw_command(RandomStream& dice) const;

  const ClusterOptions& options_;
  const RunState& run_;
  Nodes& nodes_;
  const Clients& clients_;
  Members& members_;
  DiskFaults& disks_;
  Clones& clones_;
  SecondCluster& second_;
  const Lineage& lineage_;
  const Inspector& inspector_;
};

}  // namespace kahuna::sim
