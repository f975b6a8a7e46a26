// Writes the data of a source into the cluster, as the owner of the import's state: first a snapshot,
// and then steps in batches of one commit each.
//
// After an error it must not be used. is_superseded() means that it no longer owns the state.
#pragma once

#include <deque>
#include <functional>

#include "kahuna/follow/steps.h"
#include "kahuna/follow/target.h"
#include "kahuna/importer/key_writer.h"
#include "kahuna/rdb/input.h"

namespace kahuna::follow {

struct ApplierOptions {
  size_t batch_commands = 2000, batch_bytes = size_t{512} << 10;
  importer::WriteOptions writes = {};
  // Names a key or a command that does not arrive, or a part of a snapshot that is no data.
  std::function<void(const std::string& text)> on_left_out = [](const std::string&) {};
};

class Applier {
 public:
  // `target` and `options` outlive it. `state` is in the cluster.
  Applier(Target& target, const ApplierOptions& options, State state)
      : target_(target), options_(options), state_(std::move(state)) {}

  // From kClearing to kLoading.
  Result<> clear();
  // `scratch` takes the pages of a large key.
  Result<> load(rdb::Source snapshot, importer::Scratch& scratch);
  // Counts a difference between the loaded snapshot and the cluster.
  void add_loss(std::string text) { snapshot_losses_.add_loss(std::move(text)); }
  // From kLoading to kStreaming.
  Result<> begin_stream(const Position& position);
  // The source has a new id after a failover.
  void rename_stream(std::string id) { state_.position.replication_id = std::move(id); }

  bool is_batch_full(const std::deque<Step>& steps) const;
  // Commits some first steps, and removes them. It may commit none while a comparison limits it.
  Result<> apply(std::deque<Step>& steps);
  // Notices a cut-over or another importer while no step comes.
  Result<> check_owner();

  const State& state() const { return state_; }
  bool is_limited() const { return state_.limit_until_ms != 0; }
  // So far. The keys are those of the present phase.
  uint64_t keys() const { return keys_; }
  uint64_t commands() const { return commands_; }

 private:
  size_t steps_of_batch(const std::deque<Step>& steps) const;
  // Takes the state of a response. True: its offset is that of `next`.
  Result<bool> take_state(State state, const Position& next);
  // False: the first steps need another batch.
  Result<bool> commit(std::deque<Step>& steps, size_t count);

  Target& target_;
  const ApplierOptions& options_;
  State state_;
  State snapshot_losses_;
  size_t steps_max_ = options_.batch_commands;  // it falls while the cluster refuses batches
  uint64_t keys_ = 0, commands_ = 0;
};

}  // namespace kahuna::follow
