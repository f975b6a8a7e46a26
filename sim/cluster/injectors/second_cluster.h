// A node with a member's name that starts on an empty disk, on a machine of its own
// (kahuna/node/peers/other_clusters.h). No member may stop because of it, and after one refusal it
// must never run a replica again. It refuses all clients, since a new client could not know better.
#pragma once

#include "sim/cluster/injectors/clones.h"

namespace kahuna::sim {

class SecondCluster final : private node::Observer {
 public:
  enum class Kind : uint8_t {
    kLostVolume,  // it founds alone, at the address of the member, which is down
    kExpectedId,  // the same settings, with a cluster id
    kSeparate,    // it founds alone elsewhere, and restarts with all nodes as founders
  };

  SecondCluster(World& world, RunState& run, const Nodes& nodes, const Members& members,
                Clones::OptionsOf options_of)
      : world_(world),
        run_(run),
        nodes_(nodes),
        members_(members),
        options_of_(std::move(options_of)) {}

  // A fault of the plan, as in FaultTarget. Each run has one second cluster at most.
  bool inject(RandomStream& dice, std::string& text);
  void begin(size_t node, Kind kind);
  void end();
  // The member takes its address back.
  void before_start(size_t node) {
    if (node == original_ && kind_ != Kind::kSeparate) end();
  }
  uint64_t refusals() const { return refusals_; }

 private:
  void on_step(const raft::Replica& replica) override;
  void on_apply(NodeId /*node*/, PartitionId /*group*/, const raft::Entry& /*entry*/,
                const partition::Reply& /*reply*/,
                const partition::StateMachine& /*state*/) override {}
  node::Options options();
  void start();
  void restart_later();
  void crash();
  void swap_hosts();

  World& world_;
  RunState& run_;
  const Nodes& nodes_;
  const Members& members_;
  Clones::OptionsOf options_of_;
  std::optional<NodeHandle> machine_;
  size_t original_ = 0;
  Kind kind_ = Kind::kLostVolume;
  bool is_active_ = false, has_founded_ = false, may_serve_ = false;
  uint64_t refusals_ = 0;
  std::unique_ptr<SimSyncFileSystem> files_;
  std::unique_ptr<node::Node> node_;
};

}  // namespace kahuna::sim
