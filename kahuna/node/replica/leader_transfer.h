// Transfers the leadership of a loop's groups, on request, for a bad disk, or because the node stops.
//
// The leader first logs its ephemeral store, its log time and its notes. HandOvers then tracks Raft's transfer.
#pragma once

#include <functional>
#include <optional>
#include <vector>

#include "kahuna/node/replica/disk/slow_disk.h"
#include "kahuna/node/replica/disk_policy.h"
#include "kahuna/node/replica/ephemeral_stores.h"
#include "kahuna/node/replica/options.h"
#include "kahuna/node/replica/proposer.h"
#include "kahuna/node/replica/state/group_table.h"
#include "kahuna/node/replica/state/hand_over_notes.h"
#include "kahuna/node/replica/state/hand_overs.h"
#include "kahuna/node/replica/state/placement.h"

namespace kahuna::node {

class LeaderTransfer {
 public:
  LeaderTransfer(Host& host, GroupTable& groups, GroupHooks& hooks, const ReplicaOptions& options,
                 SlowDisk& slow_disk, const DiskPolicy& disk_policy, Proposer& proposer,
                 EphemeralStores& ephemeral)
      : host_(host),
        groups_(groups),
        hooks_(hooks),
        options_(options),
        slow_disk_(slow_disk),
        disk_policy_(disk_policy),
        proposer_(proposer),
        ephemeral_(ephemeral) {}

  // Ends in GroupHooks::on_transfer(token), unless it returns an error.
  Result<> transfer(PartitionId id, NodeId to, Token token);
  // kInUse: a transfer in this turn would break the limits, or drop ephemeral keys.
  Result<> check_limits(PartitionId id, const TransferLimits& limits);
  // Starts Raft's transfer at once, without a reply.
  Result<> begin(Group& group, ReplicaId to) {
    return hand_overs_.begin(group.replica, host_.clock->now(), to);
  }
  // Follows transfers, and begins one if this node's disk is bad (disk_policy.h) or slow (slow_disk.h).
  void after_step(Group& group);
  void begin_term(const Group& group) {
    for (const HandOverNote& note : notes_.take(group)) hooks_.on_note_of_predecessor(note);
  }
  HandOverNotes& notes() { return notes_; }
  void on_new_health() { next_attempt_.clear(); }

  // The node stops: all leaders hand over, and no replica campaigns. `done` runs after that, or
  // after two election timeouts in which no ephemeral store has made progress.
  void hand_over(Callback<void()> done);
  void consider_handed_over();

  // Meta's leader proposes the command of this function before it hands over or stops (clock/oracle.h).
  using CloseWindow = std::function<std::optional<partition::Command>()>;
  void set_close_window(CloseWindow close) { close_window_ = std::move(close); }

 private:
  void leave_bad_disk(Group& group);
  void leave_slow_disk(Group& group);
  void await_progress();
  void prepare_hand_over(Group& group);
  bool last_entries_are_durable();

  Host& host_;
  GroupTable& groups_;
  GroupHooks& hooks_;
  const ReplicaOptions& options_;
  SlowDisk& slow_disk_;
  const DiskPolicy& disk_policy_;
  Proposer& proposer_;
  EphemeralStores& ephemeral_;
  HandOvers hand_overs_{
      [this](Token token, Result<> moved) { hooks_.on_transfer(token, std::move(moved)); },
      [this](PartitionId id) { prepare_hand_over(*groups_.find(id)); }};
  HandOverNotes notes_;
  CloseWindow close_window_;
  std::map<PartitionId, Time> next_attempt_;  // of leave_bad_disk()
  Time log_refuses_until_;                    // leave_slow_disk() pauses until then
  Callback<void()> handed_over_;
  Time stop_began_;
  Timer timer_{*host_.clock};
  size_t stores_leaving_ = 0;  // ephemeral stores on their way into the log
  std::vector<std::pair<Group*, Index>> last_entries_;  // a stop waits until they are durable
};

}  // namespace kahuna::node
