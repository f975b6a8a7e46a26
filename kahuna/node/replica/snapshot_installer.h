// Replaces a replica's state by a snapshot from its leader (G6 of groups.h), or removes the state.
//
// The parts go to the engine in the batches of StateSaver. An install row records the progress, and the last
// part replaces that row by the applied index. The replica continues once that is flushed.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "kahuna/node/replica/groups_part.h"

namespace kahuna::node {

class SnapshotInstaller : GroupsPart {
 public:
  explicit SnapshotInstaller(const GroupsPart& all) : GroupsPart(all) {}

  // At a start: reads the install that a crash has interrupted.
  Result<> recover_install(const partition::Descriptor& descriptor,
                           std::optional<Install>& install);
  void receive(SnapshotPart part);
  // Discards the state and requests a snapshot. Log and vote stay. kUnavailable: no other replica has a state.
  Result<> reseed(PartitionId id);
  void discard(Group& group);
  // The engine has the state at `position`, and the replica continues from there.
  void restore(Group& group, raft::LogPosition position,
               const partition::OperationTable* inherited = nullptr);

  // The group's install has rows for the next batch.
  void save_soon(Group& group) {
    if (!std::exchange(group.install_due, true)) installs_due_.push_back(&group);
  }
  const std::vector<Group*>& due() const { return installs_due_; }
  // StateSaver calls these before a batch, after the batch, and after a flush.
  void collect_installs(engine::WriteBatch& batch);
  void installs_saved();
  void finish_installs();

 private:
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
  void finish_install(Group& group);

  std::vector<Group*> installs_due_;
  std::vector<InstallSaving> installs_saving_;  // in the batch in progress
};

}  // namespace kahuna::node
