#include "kahuna/cli/arguments/settings.h"
#include "kahuna/cli/calls/calls.h"
#include "kahuna/cli/verbs/placing.h"
#include "kahuna/cli/verbs/verbs.h"

namespace kahuna::cli {
namespace {

class DrainVerb final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("drain", "move all replicas and leaders away from a node; it stays a member",
                Scope::kCluster);
    syntax.argument("node", node_, "its name");
    syntax.option("--undo", undo_, "let it take replicas again");
    wait_.declare(syntax);
  }
  Result<> check() override {
    RETURN_IF_ERROR(check_name("the node", node_));
    return wait_.check();
  }

  int run(World& world, const ConnectOptions& connect) override {
    const auto client = make_client(world, connect);
    const auto recorded = ask<void>(world, *client, client::set_drained, node_, !undo_);
    if (!recorded) return failed(recorded.error(), connect);
    return wait_.run(
        world, *client, connect,
        [this](const Survey::Partition& each) { return !undo_ && needs_node(each); },
        node_ + (undo_ ? " takes replicas again" : " is drained: no partition needs it"));
  }

 private:
  // A partition without a report may still have the node. Every member is at least a learner of meta.
  bool needs_node(const Survey::Partition& partition) const {
    return partition.voters.empty() || is_among(node_, partition.voters) ||
           is_among(node_, partition.wanted) ||
           (partition.id && is_among(node_, partition.learners));
  }

  std::string node_;
  bool undo_ = false;
  MoveWait wait_;
};

}  // namespace

std::shared_ptr<Verb> drain_verb() {
  return std::make_shared<DrainVerb>();
}

}  // namespace kahuna::cli
