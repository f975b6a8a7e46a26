// Transfers the leadership of a loop's groups, on request or because the node stops.
//
// The leader first logs its ephemeral store and its log time. HandOvers then tracks Raft's transfer.
#pragma once

#include <functional>
#include <optional>
#include <vector>

#include "kahuna/node/replica/groups_part.h"
#include "kahuna/node/replica/hand_overs.h"

namespace kahuna::node {

class LeaderTransfer : GroupsPart {
 public:
  explicit LeaderTransfer(const GroupsPart& all) : GroupsPart(all) {}

  // Ends in GroupHooks::on_transfer(token), unless it returns an error.
  Result<> transfer(PartitionId id, NodeId to, Token token);
  // Starts Raft's transfer at once, without a reply.
  Result<> begin(Group& group, ReplicaId to) {
    return hand_overs_.begin(group.replica, host_.clock->now(), to);
  }
  // As begin(), after it has logged the ephemeral store without a wait for the disk. False: the
  // group is busy. A stalled disk would never end that work, so then only replies delay it.
  bool leave_bad_disk(Group& group, ReplicaId to, bool is_stalled);
  void after_step(Group& group) {
    const bool is_logging = group.ephemeral_transfer && group.ephemeral_transfer->then;
    if (hand_overs_.active() && !is_logging) hand_overs_.look(group.replica, host_.clock->now());
  }

  // The node stops: all leaders hand over, and no replica campaigns. `done` runs after that, or after a timeout.
  void hand_over(Callback<void()> done);
  void consider_handed_over();
  bool is_retired() const { return retired_; }
  bool is_stopping() const { return static_cast<bool>(handed_over_); }

  // Meta's leader proposes the command of this function before it hands over or stops (clock/oracle.h).
  using CloseWindow = std::function<std::optional<partition::Command>()>;
  void set_close_window(CloseWindow close) { close_window_ = std::move(close); }

 private:
  void prepare_hand_over(Group& group);
  bool last_entries_are_durable();

  HandOvers hand_overs_{
      [this](Token token, Result<> moved) { hooks_.on_transfer(token, std::move(moved)); },
      [this](PartitionId id) { prepare_hand_over(*groups_.find(id)); }};
  CloseWindow close_window_;
  bool retired_ = false;
  Callback<void()> handed_over_;
  Timer timer_{*host_.clock};
  size_t stores_leaving_ = 0;  // ephemeral stores on their way into the log
  std::vector<std::pair<Group*, Index>> last_entries_;  // a stop waits until they are durable
};

}  // namespace kahuna::node
