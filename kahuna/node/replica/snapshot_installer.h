// Replaces a replica's state by a snapshot from its leader (G6 of groups.h), or removes the state.
//
// The parts go to the engine in the batches of StateSaver. An install row records the progress, and the last
// part replaces that row by the applied index. The replica continues once that is flushed.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "kahuna/engine/engine.h"
#include "kahuna/node/api/options.h"
#include "kahuna/node/replica/range_claims.h"
#include "kahuna/node/replica/read_index.h"
#include "kahuna/node/replica/state/group_table.h"
#include "kahuna/node/replica/state_saver.h"

namespace kahuna::node {

class SnapshotInstaller {
 public:
  SnapshotInstaller(Host& host, GroupTable& groups, GroupHooks& hooks, engine::Engine& engine,
                    const SharedOptions& options, RangeClaims& claims, ReadIndex& reads,
                    StateSaver& saver)
      : host_(host),
        groups_(groups),
        hooks_(hooks),
        engine_(engine),
        options_(options),
        claims_(claims),
        reads_(reads),
        saver_(saver) {}

  // At a start: reads the install that a crash has interrupted.
  Result<> recover_install(const partition::Descriptor& descriptor,
                           std::optional<Install>& install);
  void receive(Group& group, SnapshotPart part);
  // These three leave the replica without a state. Log and vote stay.
  void begin_without_state(Group& group, std::optional<Install> recovered = {});
  void begin_reseed(Group& group);
  void begin_vacancy(Group& group);
  // G6: the snapshot is whole and durable, so the replica may continue from it.
  bool is_flushed(const Group& group) const;
  static void end(Group& group, partition::StateMachine state, Index applied);
  void acknowledge(const Group& group, const Install& ended);

  const std::vector<Group*>& due() const { return installs_due_; }
  // These two precede and follow each batch of StateSaver.
  void collect_installs(engine::WriteBatch& batch);
  void installs_saved();

 private:
  static std::optional<Install>& own(Group& group) { return group.install.own_; }
  struct InstallSaving {
    Group* group;
    uint64_t stream, parts;
    std::string row;
    bool whole;
    bool vacates = false;
  };

  void answer(Group& group, const SnapshotPart& part, SnapshotAnswer answer, uint64_t parts,
              const std::string& row, raft::LogPosition position = {});
  bool begin_install(Group& group, const SnapshotPart& part);
  void accept_part(Group& group, SnapshotPart part);
  // False: another batch follows.
  bool collect_vacancy(Group& group, engine::WriteBatch& batch);
  bool collect_name_removals(Group& group, engine::WriteBatch& batch);
  void discard(Group& group);
  void end_vacancy(Group& group);
  // The group's install has rows for the next batch.
  void save_soon(Group& group) {
    if (std::ranges::count(installs_due_, &group) == 0) installs_due_.push_back(&group);
  }

  Host& host_;
  GroupTable& groups_;
  GroupHooks& hooks_;
  engine::Engine& engine_;
  const SharedOptions& options_;
  RangeClaims& claims_;
  ReadIndex& reads_;
  StateSaver& saver_;
  std::vector<Group*> installs_due_;
  std::vector<InstallSaving> installs_saving_;  // in the batch in progress
};

}  // namespace kahuna::node
