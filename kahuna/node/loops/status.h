// What a node says about itself to people, as JSON; kahuna/cli/README.md says what of it is meant
// for scripts.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "kahuna/journal/journal.h"
#include "kahuna/node/api/activity.h"
#include "kahuna/node/api/backup_schedule.h"
#include "kahuna/node/api/conditions.h"
#include "kahuna/node/api/meter.h"
#include "kahuna/node/api/clients/user_limits.h"
#include "kahuna/node/cluster/roster.h"
#include "kahuna/node/replica/state/replica_status.h"
#include "kahuna/node/replica/state/stages.h"

namespace kahuna::node {

struct LoopStatus {
  size_t loop = 0;
  std::vector<ReplicaStatus> replicas;
  std::vector<Damage> damaged;
  journal::Statistics journal;
  LoopCounters counters;
  // Of its clients.
  size_t in_flight = 0, sessions = 0;
  std::vector<Meter::Operation> operations;
  FineLatencies writes_sent;  // Stage::kSent
  Contention contention;
  AdmissionFigures admission;
};

struct NodeStatus {
  struct Peer {
    std::string name;
    Address address;
    bool connected = false;
    Latencies round_trips;
    std::string relay;  // the node that carries the connection; "": it is direct
  };
  struct Certificate {
    std::string port;
    bool is_of_issuer = false;
    int64_t expires_at = 0;  // seconds since 1970
  };
  std::string name, version;
  Health health;
  NodeId node;
  uint64_t boot = 0;
  bool serving = false;
  bool waiting = false;  // of no cluster yet, and to be let into one
  bool would_found_again = false;  // peers/other_clusters.h
  size_t loops = 1;
  size_t memory_bytes = 0;  // its limit
  bool disk_full = false, disk_nearly_full = false, disk_hung = false;
  uint64_t disk_free_bytes = 0, disk_total_bytes = 0;  // both 0: not measured
  int64_t wall_ms = 0;
  size_t segment_bytes = 0;  // of the journal
  BackupSchedule backup_schedule;
  BackupState backups;
  ClusterId cluster;
  Roster roster;
  Watermark watermark;
  SemanticLevel level;  // of the cluster, as far as this node knows
  size_t in_flight = 0, sessions = 0;
  std::vector<Peer> peers;
  std::vector<Certificate> certificates;
  FineLatencies writes_sent;  // Stage::kSent
  std::vector<Meter::Operation> operations;
  struct Requests {
    std::string protocol;
    std::array<uint64_t, kEndings.size()> endings{};
    Latencies latencies;
  };
  std::vector<Requests> requests;  // of clients, since the start
  std::vector<LoopStatus> parts;   // of each loop that answered
  std::vector<UserState::Figures> limited_users;
  std::string zone;
  bool drained = false;
  size_t factor = 0;              // of replication; 0: all members
  size_t cluster_partitions = 0;  // meta included
  std::set<PartitionId> passing;  // replicas that come or go, and need not know a leader
  std::map<PartitionId, std::vector<ReplicaId>>
      coming;  // members that partitions led here still lack
};

// Adds a loop to `parts`, and moves the counts of its clients to the node's.
void add_part(NodeStatus& status, LoopStatus part);
// Of all loops together.
StageTimes stages_of(const NodeStatus& status);
std::string to_json(const NodeStatus& status);
// The part of it that the dashboard draws over time.
std::string figures_json(const NodeStatus& status);

}  // namespace kahuna::node
