#include "kahuna/cli/calls/calls.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/cli/verbs/placing.h"
#include "kahuna/cli/verbs/verbs.h"
#include "kahuna/console/output.h"

namespace kahuna::cli {
namespace {

class SplitVerb final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("split", "split a partition at a key; no data is copied", Scope::kCluster);
    syntax.optional("key", key_, "the new partition's first key; BUCKET/ for a bucket's start");
    syntax.option("--partition", partition_,
                  "instead of a key: split this partition in the middle of its bytes");
  }
  Result<> check() override {
    if (key_.empty() == partition_.empty())
      return fail(
          ErrorCode::kInvalid,
          "name either a key (kahuna split users/m) or a partition (kahuna split --partition 3)");
    if (key_.empty()) RETURN_IF_ERROR(read_partition(partition_));
    return {};
  }

  int run(World& world, const ConnectOptions& connect) override {
    const auto child = split(world, *make_client(world, connect));
    if (!child) return failed(child.error(), connect);
    if (connect.json)
      print_json(Object().number("partition", child->value()));
    else if (key_.empty())
      console::print("partition {} has the second half of partition {}\n", child->value(),
                     partition_);
    else
      console::print("partition {} begins at {}\n", child->value(), console::listed(key_));
    return kSuccess;
  }

 private:
  Result<PartitionId> split(World& world, client::Client& client) const {
    if (!key_.empty()) return ask<PartitionId>(world, client, client::split_at, key_);
    ASSIGN_OR_RETURN(const Survey::Partition parent,
                     find_partition(world, client, *read_partition(partition_)));
    return ask<PartitionId>(world, client, client::halve_partition, parent);
  }

  std::string key_, partition_;
};

class MergeVerb final : public Verb {
 public:
  void declare(Syntax& syntax) override {
    syntax.verb("merge", "merge a partition of at most 1 MiB into its left neighbour",
                Scope::kCluster);
    syntax.argument("partition", text_, "its number");
  }
  Result<> check() override {
    ASSIGN_OR_RETURN(id_, read_partition(text_));
    return {};
  }

  int run(World& world, const ConnectOptions& connect) override {
    const auto merged = ask<void>(world, connect, client::merge_partition, id_);
    if (!merged) return failed(merged.error(), connect);
    if (connect.json)
      print_json(Object().number("merged", id_.value()));
    else
      console::print("partition {} is merged into its left neighbour\n", id_.value());
    return kSuccess;
  }

 private:
  std::string text_;
  PartitionId id_;
};

}  // namespace

std::shared_ptr<Verb> split_verb() {
  return std::make_shared<SplitVerb>();
}

std::shared_ptr<Verb> merge_verb() {
  return std::make_shared<MergeVerb>();
}

}  // namespace kahuna::cli
