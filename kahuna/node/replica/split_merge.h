// Drives the splits and merges of a loop's replicas (partition/state/split_merge.h has their log entries).
//
// The leader saves its state first, so that little is left to save before the child's first reply. Then it writes
// its ephemeral store to the log, and proposes the entry. Every replica saves the entry's effect at once, and
// publishes SplitSaved. ReplicaLifecycle then opens the child on the loop of its id.
#pragma once

#include "kahuna/engine/engine.h"
#include "kahuna/node/api/options.h"
#include "kahuna/node/replica/disk/disk_reads.h"
#include "kahuna/node/replica/ephemeral_stores.h"
#include "kahuna/node/replica/maintenance.h"
#include "kahuna/node/replica/proposer.h"
#include "kahuna/node/replica/range_claims.h"
#include "kahuna/node/replica/state/group_table.h"
#include "kahuna/node/replica/state/placements.h"
#include "kahuna/node/replica/state_saver.h"

namespace kahuna::node {

class SplitMerge {
 public:
  SplitMerge(Host& host, GroupTable& groups, GroupHooks& hooks, engine::Engine& engine,
             const SharedOptions& options, const Placements& placements, DiskReads& disk_reads,
             RangeClaims& claims, Proposer& proposer, StateSaver& saver, EphemeralStores& ephemeral,
             Maintenance& maintenance)
      : host_(host),
        groups_(groups),
        hooks_(hooks),
        engine_(engine),
        options_(options),
        placements_(placements),
        disk_reads_(disk_reads),
        claims_(claims),
        proposer_(proposer),
        saver_(saver),
        ephemeral_(ephemeral),
        maintenance_(maintenance) {}

  // An empty entry announces a split, so that the followers save their states early. Its level tells it from those
  // that Raft appends itself.
  static bool is_announcement(const raft::Entry& entry) {
    return entry.kind == raft::EntryKind::kNoop && entry.level != raft::kPlainEntryLevel;
  }
  // On the leader. `command` is a split, a freeze or an absorb.
  Result<> begin(Group& group, const partition::Command& command, Token token);
  void end(Group& group, Result<> proposed);
  // Precedes the read of a frozen partition's content. kUnavailable: its events are being flushed.
  Result<> flush_before_merge(PartitionId id);

  // On every replica.
  void on_applied(Group& group, uint64_t generation_before, bool was_frozen);
  void on_state_saved(Group& group, bool has_split);

 private:
  static std::optional<SplitOrMerge>& own(Group& group) {
    return group.leadership->split_or_merge.own_;
  }
  Result<> may_begin(Group& group, const partition::Command& command);
  Result<> choose_boundary(Group& group, partition::Command& command);
  void propose_when_saved(Group& group);

  Host& host_;
  GroupTable& groups_;
  GroupHooks& hooks_;
  engine::Engine& engine_;
  const SharedOptions& options_;
  const Placements& placements_;
  DiskReads& disk_reads_;
  RangeClaims& claims_;
  Proposer& proposer_;
  StateSaver& saver_;
  EphemeralStores& ephemeral_;
  Maintenance& maintenance_;
};

}  // namespace kahuna::node
