// One replica. Each Owned field names the part that writes it and its members. The fields here
// outlast terms, and those of leadership.h do not.
#pragma once

#include <map>
#include <set>

#include "kahuna/node/api/replica_events.h"
#include "kahuna/node/replica/state/leadership.h"
#include "kahuna/node/replica/state/load.h"
#include "kahuna/raft/replica.h"
#include "runtime/lazy_deque.h"

namespace kahuna::node {

// Each new stream, reseed or vacancy makes a new one. A start recovers it from the install row.
struct Install {
  uint64_t stream = 0;         // 0: none has come yet, or a vacancy
  raft::LogPosition position;  // of the state that comes; a vacancy keeps the previous one
  ReplicaId from;              // who sent the latest part; none after a restart
  Time last_part_at;           // when that part came
  // In the engine, with the install row that says so.
  uint64_t written = 0;
  std::string written_row;
  // Accepted; the parts between are in `waiting` or in the batch in progress.
  uint64_t accepted = 0;
  std::string accepted_row;
  std::vector<std::string> waiting;  // until a batch collects them
  bool begins = true;  // until a batch collects the first part; a vacancy leaves it true
  bool last = false;   // the last part was accepted
  bool whole = false;  // ... and written: the state is there once flushed
  partition::Descriptor descriptor;  // of the state that comes
  bool vacates = false;              // no state comes; reset once the rows are removed
  bool had_state = false;            // the vacancy began with the state at `position`
  // The old names go before the rows (partition/indexes/names.h). A new stream inherits this.
  std::string names_removed_to = {};
};

struct LogState {
  // By the journal, and all later appends, until a retry succeeds. cut_journal() may empty them.
  LazyDeque<raft::Persist> refused;
  // The last entry, term and vote that the journal has accepted, or had at the start.
  Index journaled;
  raft::HardState journaled_hard_state;
  Index trim;      // every replica has the log up to here; never falls
  Index released;  // the log is compacted up to here; never falls
};

// Discarding the state clears only `waiting`.
struct ApplyState {
  Index applied;  // in the state machine; a restored state sets it to its position
  std::vector<raft::Entry> waiting;  // committed and not applied, in order
  bool is_deferred = false;          // they wait for a follower's timer; reset by apply_waiting()
  Time defers_from;                  // no deferring before then; each entry but a command moves it
  bool is_fetching = false;          // they wait while workers read their keys
  uint8_t fetch_misses = 0;          // DiskReads counts them, and resets them when a read succeeds
  size_t fetched_entries = 0;        // how many a fetch covers; set at its first attempt
};

// The end of a term fails only those confirmed reads that are also in `snapshots`.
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
    Index looked_at = {};  // the applied index at the last check
  };
  struct Snapshot {
    Index needed;  // must be applied first
    // A confirmation in this term covers all snapshots up to `at`.
    Term term = {};
    Timestamp at = {};
  };
  std::vector<Confirmed> confirmed;  // wait for the state to catch up
  std::set<Token> fetching;          // granted, and waiting for DiskReads
  std::vector<Awaited> awaited;  // until the revision, a timeout, a freeze or the end of the term
  std::map<Token, Snapshot> snapshots;  // also reads that wait for a write; until end_read()
};

struct DamageState {
  bool faulty = false;      // from a start with a damaged log until its repair
  bool state_lost = false;  // from a start without the state until it has one or is vacated
  // No replica leads, perhaps because of the damage. A repair of the log resets it. So does the end
  // of the stop, but only while the damage lasts and the stop is not reported.
  std::optional<Time> stopped_since;
  bool is_stop_reported = false;  // reset with `faulty` or `state_lost`, not by a new leader
  std::string place;              // of the damage on the disk; set at the start, never reset
};

struct GroupDeadlines {
  Time armed = Time::max();  // of its valid entry in GroupTimers::due_; max: none
  Time campaign_at;          // its turn to campaign; reset when it does, not by a new leader
};

struct PublishedLeader {
  NodeId leader;  // of the last LeaderChanged
  // Groups writes behind the pointer, for each raft::Ready and each change of `leader`.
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

  size_t ephemeral_reply_bytes() const {
    const Ephemeral* store = leadership ? leadership->ephemeral->store.get() : nullptr;
    return store ? store->reply_bytes() : 0;
  }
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

  Owned<GroupTable, std::unique_ptr<Leadership>> leadership;  // from begin_term() to end_term()
  Owned<GroupTable, bool> dirty;  // from touch() until the group is processed
  Owned<Groups, PublishedLeader> published;
  Owned<class GroupTimers, GroupDeadlines> timers;
  Owned<class LogWriter, LogState> log;
  Owned<class Applier, ApplyState> apply;
  Owned<class StateSaver, bool> unsaved;  // until a batch collects the state, or it is discarded
  Owned<ReadIndex, ReadState> reads;
  // Set for as long as the replica has no state: until a snapshot is flushed, or a split opens it.
  Owned<class SnapshotInstaller, std::optional<Install>> install;
  // The range that this replica may write. A snapshot or a merge widens it; a saved snapshot part
  // or split narrows it. None: the replica is vacated, or has been granted no range yet.
  Owned<class RangeClaims, std::optional<partition::Descriptor>> claim;
  Owned<SplitMerge, std::optional<partition::RangeChange>>
      unsaved_split;                                         // until the engine has it
  Owned<SplitMerge, std::optional<Time>> flushes_for_merge;  // first wait; reset by an unfreeze
  // Set when a child opens. Until then its other replicas are about to open, and get no snapshot.
  Owned<class ReplicaLifecycle, Time> young_until;
  Owned<class DamageReports, DamageState> damage;
  Owned<class LoadMeter, Load> load;  // a vacancy or a leader's split or merge clears its sample
};

// The error of a frozen partition.
inline Error being_merged() {
  return {ErrorCode::kWrongPartition, "the partition is being merged; try again in a moment"};
}

}  // namespace kahuna::node
