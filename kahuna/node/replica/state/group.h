// One replica. Each Owned field names the only part that writes it. The fields here outlast terms, and
// those of leadership.h do not.
#pragma once

#include <map>
#include <set>

#include "kahuna/node/api/replica_events.h"
#include "kahuna/node/memory/load.h"
#include "kahuna/node/replica/state/leadership.h"
#include "kahuna/raft/replica.h"

namespace kahuna::node {

struct Install {
  uint64_t stream = 0;  // 0: none has come yet
  raft::LogPosition position;
  ReplicaId from;  // who sends it; none after a restart
  Time heard;
  // In the engine, with the install row that says so.
  uint64_t written = 0;
  std::string written_row;
  // Accepted; what is between lies in `waiting`.
  uint64_t accepted = 0;
  std::string accepted_row;
  std::vector<std::string> waiting;
  bool begins = true;                // the old rows are still there
  bool last = false;                 // the last part was accepted
  bool whole = false;                // ... and written: the state is there once flushed
  partition::Descriptor descriptor;  // of the state that comes
  bool vacates = false;              // no state comes: the rows are being removed
  bool had_state = false;            // ... and they were the state at `position`
  std::string names_removed_to =
      {};  // the old names go before the rows (partition/indexes/names.h)
};

struct LogState {
  std::deque<raft::Persist> refused;  // by the journal, in order, until a retry succeeds
  // The last entry, term and vote that the journal has accepted.
  Index journaled;
  raft::HardState journaled_hard_state;
  Index trim;      // every replica has the log up to here; never falls
  Index released;  // the log is compacted up to here; never falls
};

struct ApplyState {
  Index applied;                     // in the state machine; a snapshot sets it to its position
  std::vector<raft::Entry> waiting;  // committed, in order; dropped with the state
  bool is_deferred = false;          // they wait for a follower's timer
  Time defers_from;                  // a follower applies at once until then
  bool is_fetching = false;          // they wait while workers read their keys
  uint8_t fetch_misses = 0;          // DiskReads
  size_t fetched_entries = 0;        // the first ones, of that attempt
};

// A confirmed read stays valid after its term. Each item leaves when its read ends.
struct ReadState {
  struct Confirmed {
    Index index;
    Token token = 0;
  };
  struct Awaited {
    Token token = 0;
    std::string key;  // of the keyspace
    int64_t revision = 0;
    TimerId timer = 0;
    Index looked_at = {};
  };
  struct Snapshot {
    Index needed;  // must be applied first
    // A confirmation in this term covers all snapshots up to `at`.
    Term term = {};
    Timestamp at = {};
  };
  std::vector<Confirmed> confirmed;  // wait for the state to catch up
  std::set<Token> fetching;          // granted, and waiting for DiskReads
  std::vector<Awaited> awaited;
  std::map<Token, Snapshot> snapshots;
};

struct DamageState {
  bool faulty = false;      // from a start with a damaged log until its repair
  bool state_lost = false;  // from a start without the state until a snapshot or a vacancy
  std::optional<Time> stopped_since;  // no replica leads, perhaps because of the damage
  bool is_stop_reported = false;
  std::string place;  // on the disk
};

struct GroupDeadlines {
  Time armed = Time::max();  // of its earliest entry in GroupTimers::due_
  Time campaign_at;          // its turn to campaign; reset when it does
};

struct PublishedLeader {
  NodeId leader;
  std::shared_ptr<FollowedTerm> followed_term = std::make_shared<FollowedTerm>();
};

struct Group {
  Group(size_t at, PartitionId partition, raft::Replica its_replica,
        partition::StateMachine its_state, Index applied)
      : position(at),
        id(partition),
        replica(std::move(its_replica)),
        state(std::move(its_state)),
        apply(ApplyState{applied}) {}

  // Raft's role may change within a turn, before `leadership` follows it. This demands both.
  bool leads() const {
    return leadership && replica.role() == raft::Role::kLeader &&
           leadership->term == replica.term();
  }
  Index applied() const { return apply->applied; }

  const size_t position;  // in GroupTable
  const PartitionId id;
  // These two guard their own invariants, and take inputs from all parts.
  raft::Replica replica;
  partition::StateMachine state;  // Applier applies entries; SnapshotInstaller replaces it

  Owned<GroupTable, std::unique_ptr<Leadership>> leadership;
  Owned<GroupTable, bool> dirty;  // from touch() until the group is processed
  Owned<Groups, PublishedLeader> published;
  Owned<class GroupTimers, GroupDeadlines> timers;
  Owned<class LogWriter, LogState> log;
  Owned<class Applier, ApplyState> apply;
  Owned<class StateSaver, bool> unsaved;  // until a batch collects the state, or it is discarded
  Owned<ReadIndex, ReadState> reads;
  // Set for as long as the replica has no state: until a snapshot is flushed, or a split opens it.
  Owned<class SnapshotInstaller, std::optional<Install>> install;
  // The range that this replica may write. None: it is vacated, or has had no records yet.
  Owned<class RangeClaims, std::optional<partition::Descriptor>> claim;
  Owned<SplitMerge, std::optional<partition::Reshaped>> unsaved_split;  // until the engine has it
  Owned<SplitMerge, std::optional<Time>> flushes_for_merge;  // since when; reset when it unfreezes
  // Until then the other replicas of a child are about to open too, and get no snapshot.
  Owned<class ReplicaLifecycle, Time> young_until;
  Owned<class DamageReports, DamageState> damage;
  Owned<class LoadMeter, Load> load;
};

// The error of a frozen partition.
inline Error being_merged() {
  return {ErrorCode::kWrongPartition, "the partition is being merged; try again in a moment"};
}

}  // namespace kahuna::node
