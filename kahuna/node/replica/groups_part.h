// The base of the classes that drive a loop's replicas together (groups.h).
//
// It refers to the loop's resources and to the other parts. Each part keeps its own state private. A constructor
// may use the resources, but no other part.
#pragma once

#include "kahuna/engine/engine.h"
#include "kahuna/journal/journal.h"
#include "kahuna/node/api/options.h"
#include "kahuna/node/memory/event_log.h"
#include "kahuna/node/replica/disk_reads.h"
#include "kahuna/node/replica/disk_watch.h"
#include "kahuna/node/replica/group_table.h"
#include "kahuna/node/transport/snapshot_streams.h"
#include "kahuna/partition/head_pool.h"

namespace kahuna::node {

class Applier;
class DiskPolicy;
class EphemeralStores;
class GroupTimers;
class LeaderTransfer;
class LogWriter;
class Maintenance;
class Proposer;
class ReadIndex;
class Reconfigurer;
class ReplicaLifecycle;
class SnapshotInstaller;
class SplitMerge;
class StateSaver;

struct GroupsPart {
  Host& host_;
  GroupHooks& hooks_;
  journal::Journal& journal_;
  engine::Engine& engine_;
  const NodeId self_;
  const Options& options_;
  Observer* const observer_;  // may be null

  GroupTable& groups_;
  EventLog& events_;
  DiskWatch& disk_;
  StallDetector& stalls_;
  DiskPolicy& disk_policy_;
  DiskReads& disk_reads_;
  const std::shared_ptr<partition::HeadPool> heads_;
  SnapshotStreams& streams_;
  LogWriter& log_;
  Applier& applier_;
  StateSaver& saver_;
  SnapshotInstaller& installer_;
  ReadIndex& reads_;
  Reconfigurer& members_;
  SplitMerge& splits_;
  Proposer& proposer_;
  EphemeralStores& ephemeral_;
  Maintenance& maintenance_;
  LeaderTransfer& transfers_;
  ReplicaLifecycle& lifecycle_;
  GroupTimers& timers_;
};

}  // namespace kahuna::node
