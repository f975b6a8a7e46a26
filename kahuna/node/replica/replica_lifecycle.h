// Adds replicas to a loop, opens their states, and vacates them.
//
// A replica is added at the start, by the first message for it, or by a split of its parent. A vacated replica
// loses its rows, but the journal keeps its vote and the end of its log. So a node never forgets a promise, and a
// replica that returns is the same one without a state.
#pragma once

#include <memory>
#include <string>

#include "kahuna/engine/engine.h"
#include "kahuna/journal/journal.h"
#include "kahuna/node/events/event_log.h"
#include "kahuna/node/replica/damage_reports.h"
#include "kahuna/node/replica/log_writer.h"
#include "kahuna/node/replica/maintenance.h"
#include "kahuna/node/replica/options.h"
#include "kahuna/node/replica/range_claims.h"
#include "kahuna/node/replica/snapshot_installer.h"
#include "kahuna/node/replica/state/group_table.h"
#include "kahuna/node/replica/state/observer.h"
#include "kahuna/node/replica/state/placements.h"
#include "kahuna/partition/indexes/head_pool.h"

namespace kahuna::node {

class ReplicaLifecycle {
 public:
  class Listener {
   public:
    virtual ~Listener() = default;
    // These two carry out a replica's pending effects, before its state goes.
    virtual void process_group(Group& group) = 0;
    virtual void finish_applied() = 0;
    // The replica has a new state.
    virtual void on_restored(Group& group) = 0;
  };

  ReplicaLifecycle(Host& host, GroupTable& groups, journal::Journal& journal,
                   engine::Engine& engine, NodeId self, const ReplicaOptions& options,
                   Observer* observer, std::shared_ptr<partition::HeadPool> heads, EventLog& events,
                   const Placements& placements, RangeClaims& claims, DamageReports& damage,
                   LogWriter& log, Maintenance& maintenance, SnapshotInstaller& installer,
                   Listener& listener)
      : host_(host),
        groups_(groups),
        journal_(journal),
        engine_(engine),
        self_(self),
        options_(options),
        observer_(observer),
        heads_(std::move(heads)),
        events_(events),
        placements_(placements),
        claims_(claims),
        damage_(damage),
        log_(log),
        maintenance_(maintenance),
        installer_(installer),
        listener_(listener) {}

  // Adds a replica with its recovered log. Only a founder's replica starts with a state. `alone`: no other node
  // has this node's data. `promise`: the longest lease that it may have granted. Generation 0: the range is unknown.
  Result<> add(const partition::Descriptor& descriptor, bool alone, Duration promise,
               journal::RecoveredGroup found);
  Group& find_or_add(PartitionId id);
  void open_child(SplitSaved saved);
  // Discards the state and requests a snapshot. Log and vote stay. kUnavailable: no other replica has a state.
  Result<> reseed(PartitionId id);
  // Follows each flush of the engine.
  void finish_installs();

  // Vacates the replica if `members`, committed at `at`, lack it and it knows no later entry.
  void dismiss(PartitionId id, const std::string& members, raft::LogPosition at);
  // A busy replica stays for now, and the balancer repeats the call.
  void vacate(Group& group);

 private:
  Result<partition::StateMachine> open_state(const partition::Descriptor& descriptor,
                                             const partition::OperationTable* inherited = nullptr);
  // False: the entry that leads to `next` must wait until that range is free on this node.
  bool may_apply(Group& group, const partition::Descriptor& next);
  // The engine has the state at `position`, and the replica continues from there.
  void restore(Group& group, raft::LogPosition position,
               const partition::OperationTable* inherited = nullptr);

  Host& host_;
  GroupTable& groups_;
  journal::Journal& journal_;
  engine::Engine& engine_;
  const NodeId self_;
  const ReplicaOptions& options_;
  Observer* observer_;
  const std::shared_ptr<partition::HeadPool> heads_;
  EventLog& events_;
  const Placements& placements_;
  RangeClaims& claims_;
  DamageReports& damage_;
  LogWriter& log_;
  Maintenance& maintenance_;
  SnapshotInstaller& installer_;
  Listener& listener_;
};

}  // namespace kahuna::node
