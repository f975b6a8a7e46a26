// What Groups and its parts keep of one replica.
#pragma once

#include <deque>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "kahuna/node/api/replica_events.h"
#include "kahuna/node/api/waiting.h"
#include "kahuna/node/memory/certain_versions.h"
#include "kahuna/node/memory/ephemeral.h"
#include "kahuna/node/memory/expiry.h"
#include "kahuna/node/memory/last_writes.h"
#include "kahuna/node/memory/load.h"
#include "kahuna/node/memory/read_barriers.h"
#include "kahuna/node/memory/shown_versions.h"
#include "kahuna/node/memory/stages.h"
#include "kahuna/partition/log_time.h"
#include "kahuna/raft/replica.h"

namespace kahuna::node {

// A command that waits before it is proposed.
struct Held {
  partition::Command command;
  Token token;
};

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
  std::string names_removed_to = {};  // the old names go before the rows (partition/names.h)
};

struct Group {
  size_t position = 0;  // in groups_
  PartitionId id;
  raft::Replica replica;
  partition::StateMachine state;
  bool dirty = false;
  Time armed = Time::max();  // earliest entry of due_ that is ours
  Time campaign_at;          // it may campaign then, and not before

  struct PendingWrite {
    raft::LogPosition at;
    Token token;
  };
  std::deque<PendingWrite> writes;  // ascending by index
  Stages stages;                    // leader
  struct WaitingRead {
    Index index;
    Token token;
  };
  std::vector<WaitingRead> reads;  // confirmed, waiting for the state to catch up
  std::set<Token> fetching_reads;  // granted, and waiting for DiskReads
  struct Awaited {
    Token token;
    std::string key;  // of the keyspace
    int64_t revision;
    TimerId timer;
    Index looked_at = {};
  };
  std::vector<Awaited> awaited;                // leader (ReadIndex)
  std::deque<raft::Persist> stalled_persists;  // refused by the journal for now, in order
  std::vector<raft::Entry> stalled_entries;    // committed while too much was unsaved, in order
  bool is_deferred = false;                    // ... or on a follower (Applier)
  Time defers_from;                            // a follower applies at once until then
  bool is_fetching = false;                    // ... or while workers read their keys
  uint8_t fetch_misses = 0;                    // DiskReads
  size_t fetched_entries = 0;  // the first ones, of that attempt
  Index applied;                               // in the state machine
  bool unsaved = false;                        // in unsaved_
  partition::LogClock log_clock;               // runs in a term that it leads
  LogTime last_stamp;                          // leader: the greatest in its log
  // Leader (Proposer). The number of the timestamp request that followed the election; 0: none yet.
  uint64_t timestamp_request = 0;
  bool has_timestamp = false;   // ... was answered
  SemanticLevel log_level;      // the highest in the log when it was elected
  std::vector<Held> held;       // proposed before that, in order
  CertainVersions certain;      // leader (Proposer), as are the next three
  bool is_uncertified = false;  // in uncertified_
  ReadBarriers barriers;
  std::vector<Held> barred;  // writes that wait behind them, in order
  ShownVersions shown;       // leader (Proposer), as are the next two
  Timestamp drawn;           // no proposed command draws a higher version
  std::vector<Held> unversioned;  // writes that wait for a new version, in order
  Expiry expiry;             // leader
  Time expires_at = Time::max();
  Time expiry_turn;  // ExpiryPace
  // Leader (EphemeralStores): null until it is asked for in this term.
  std::unique_ptr<Ephemeral> ephemeral;
  ShownVersions ephemeral_shown;
  std::vector<std::pair<ReadRequest, Callback<void(Result<ReadAnswer>)>>> ephemeral_requests;
  struct EphemeralTransfer {
    std::vector<std::string> parts;  // of the ephemeral store, for the next leader
    size_t proposed = 0;
    Callback<void()> then;  // leadership is given away
    bool given = false;     // ... or was not taken
  };
  std::optional<EphemeralTransfer> ephemeral_transfer;
  std::optional<Time> begins_ephemeral;  // since when that is on its way into the log
  Index
      begins_outdated;  // begins up to here were proposed before the store was last logged or dropped
  LastWrites last_writes;            // ... in the terms that it led
  struct TermSnapshot {
    Term term;
    Timestamp at;
    friend auto operator<=>(const TermSnapshot&, const TermSnapshot&) = default;
  };
  struct SnapshotRead {
    Index needed;  // must be applied before
    TermSnapshot snapshot = {};
  };
  std::map<Token, SnapshotRead> snapshots;
  // The first timestamp of every leader of a later term is at least this one (ReadIndex).
  TermSnapshot confirmed;
  bool serves = false;               // leads, with an entry of its own term committed
  Index trim, released;
  NodeId leader;  // as last told
  std::shared_ptr<FollowedTerm> followed_term = std::make_shared<FollowedTerm>();
  // What the journal was told, and what of it was not refused: the last entry, term and vote.
  Index journaled;
  raft::HardState journaled_hard_state;
  std::optional<Install> install;  // a snapshot replaces the state; the replica has none meanwhile
  bool install_due = false;        // in installs_due_
  std::optional<Time> woken_to_move;  // leader: was quiet, and is asked who is there (Reconfigurer)
  bool faulty = false;                // the log was not whole when last looked at
  bool state_lost = false;            // the engine had it, and it has not come back
  std::optional<Time> stopped_since;  // nobody leads, and what is lost may be why
  bool stop_told = false;
  std::string damage;  // where on disk

  // The range that this replica may write (range_owners.h). None: the engine has no records of it, and it has no state.
  std::optional<partition::Descriptor> claim;
  // Splits and merges (SplitMerge).
  struct SplitOrMerge {  // leader
    enum class Phase : uint8_t {
      kAnnounced,  // the followers save their states
      kSaving,     // the leader saves its state
      kFetching,   // workers read the rows that decide the boundary
      kProposing   // the ephemeral store and the entry go into the log
    };
    partition::Command command;
    Token token = 0;
    Phase phase = Phase::kSaving;
    uint8_t misses = 0;  // DiskReads
    Index at = {};  // of its entry, once it is proposed
  };
  std::optional<SplitOrMerge> split_or_merge;
  std::optional<partition::Reshaped> unsaved_split;  // a split that the engine does not have yet
  std::optional<Time> flushes_for_merge;             // leader of a frozen partition: since when
  bool saves_split = false;                          // ... it is in batch_
  Time young_until;  // the other replicas of a child are about to open too, and are sent no state
  Load load;

  Group(size_t at, PartitionId partition, raft::Replica r, partition::StateMachine s,
        Index applied_to)
      : position(at),
        id(partition),
        replica(std::move(r)),
        state(std::move(s)),
        applied(applied_to) {}
};

}  // namespace kahuna::node
