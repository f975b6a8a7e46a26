#include "sim/cluster/injectors/clones.h"

#include <fmt/core.h>

#include "runtime/probe.h"

namespace kahuna::sim {
namespace {

constexpr size_t kClonesMax = 3;

// Reports a clone that has learned of a leader, or leads.
class CloneChecker final : public node::Observer {
 public:
  CloneChecker(RunState& run, std::string name) : run_(run), name_(std::move(name)) {}

  void on_step(const raft::Replica& replica) override {
    // The only voter of a partition elects itself.
    const bool is_alone =
        replica.role() == raft::Role::kLeader && replica.configuration().voters.size() == 1;
    if (replica.leader() && !is_alone)
      run_.report("clone", fmt::format("a clone of {} takes part in partition {}", name_,
                                       replica.group().value()));
  }
  void on_apply(NodeId /*node*/, PartitionId /*group*/, const raft::Entry& /*entry*/,
                const partition::Reply& /*reply*/,
                const partition::StateMachine& /*state*/) override {}

 private:
  RunState& run_;
  const std::string name_;
};

}  // namespace

bool Clones::clone(RandomStream& dice, std::string& text) {
  const size_t node = dice.below(nodes_.size());
  if (clones_.size() == kClonesMax || disks_.has_rolled_back() ||
      !disks_.has_outdated_snapshot(node))
    return false;
  std::vector<size_t> unreachable;
  for (const size_t other : nodes_.all())
    if (dice.chance(1, other == node ? 2 : 4)) unreachable.push_back(other);
  text = fmt::format("{}, out of reach of {} nodes", nodes_[node].name, unreachable.size());
  add_clone(node, *disks_[node].snapshot, unreachable, /*keeps_address=*/dice.chance(1, 3));
  return true;
}

void Clones::add_clone(size_t node, const DiskImage& image, const std::vector<size_t>& unreachable,
                       bool keeps_address) {
  SOMETIMES(sim_node_was_cloned);
  const NodeHandle machine =
      world_.add_node(fmt::format("clone{}", clones_.size() + 1), {.client = true, .spared = true});
  world_.disk(machine).restore(image);
  for (const size_t other : unreachable) {
    world_.block(machine, nodes_.handle(other));
    world_.block(nodes_.handle(other), machine);
  }
  clones_.push_back({.original = node,
                     .handle = machine,
                     .keeps_address = keeps_address,
                     .checker = std::make_unique<CloneChecker>(run_, nodes_[node].name)});
  start_clone(clones_.size() - 1);
}

void Clones::start_clone(size_t number) {
  Clone& clone = clones_[number];
  Host& host = world_.start(clone.handle);
  clone.files = std::make_unique<SimSyncFileSystem>(world_, clone.handle);
  node::Options options = options_of_(clone.original, clone.files.get());
  if (clone.keeps_address) options.advertise = options.listen;
  options.listen = {world_.name(clone.handle), Nodes::kPort};
  options.founder_entry_outdated = true;
  options.fronts.clear();
  options.on_damage = options.on_ephemeral_loss = nullptr;
  options.take_backup = nullptr;
  const auto restart = [this, number, start = world_.incarnation(clone.handle)] {
    const NodeHandle machine = clones_[number].handle;
    if (!world_.running(machine) || world_.incarnation(machine) != start) return;
    end_clone(number);
    if (!run_.is_calm() && !run_.violation()) start_clone(number);
  };
  const auto on_fatal = [this, number, restart](const Error& error) {
    if (error.code == ErrorCode::kRolledBack) SOMETIMES(sim_clone_gives_up);
    world_.halt(clones_[number].handle);
    world_.call_at(world_.now() + Duration::seconds(1), restart);
  };
  world_.in_turn(clone.handle, [&] {
    clone.node = node::Node::start(host, std::move(options), on_fatal, clone.checker.get());
  });
  RandomStream dice = world_.random("clones", (number << 32) | world_.incarnation(clone.handle));
  world_.call_at(world_.now() + draw(dice, Duration::millis(100), Duration::seconds(20)), restart);
}

void Clones::end_clone(size_t number) {
  Clone& clone = clones_[number];
  if (!world_.running(clone.handle)) return;
  world_.crash(clone.handle, CrashKind::kProcess, [&] { clone.node.reset(); });
  clone.files.reset();
}

}  // namespace kahuna::sim
