// The state of one term in which a replica leads. Groups::process_group makes it at the end of the turn
// of the election, and destroys it at the end of the turn in which leadership is lost. So every field
// starts each term anew, and is reset within it only where its comment says so.
#pragma once

#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "kahuna/node/api/waiting.h"
#include "kahuna/node/ephemeral/ephemeral.h"
#include "kahuna/node/expiry/expiry.h"
#include "kahuna/node/ordering/certain_versions.h"
#include "kahuna/node/ordering/last_writes.h"
#include "kahuna/node/ordering/read_barriers.h"
#include "kahuna/node/ordering/unique_versions.h"
#include "kahuna/node/replica/state/owned.h"
#include "kahuna/node/replica/state/stages.h"
#include "kahuna/partition/format/log_time.h"

namespace kahuna::node {

// A command that waits before it is proposed.
struct Held {
  partition::Command command;
  Token token = 0;
};

struct Proposals {
  struct Write {
    raft::LogPosition at;
    Token token = 0;
  };
  std::deque<Write> writes;  // proposed and not applied, ascending by index
  LastWrites last_writes;    // starts at the end of the log; each proposal adds to it
  LogTime last_stamp;        // the log time of the election, then of the last command or stamp

  uint64_t reported_clocks = 0;  // the number of the last reported offsets; 0: none
  Index first_report;            // the entry that counts the downtime

  uint64_t timestamp_request = 0;  // the one that followed the election; 0: none yet
  bool has_timestamp = false;      // that request was answered, or meta has read its window
  std::vector<Held> held;          // wait for `has_timestamp`, in order

  CertainVersions certain;      // reset by a change of the range
  bool is_uncertified = false;  // from certify_soon() until its timestamp is requested
  ReadBarriers barriers;        // each until it expires or a command passes it

  UniqueVersions versions;
  Index last_shared;              // the last entry with a shared version
  Timestamp drawn;                // no proposed command draws a higher version; never falls
  std::vector<Held> unversioned;  // wait for a new version, in order
};

struct Deadlines {
  Expiry expiry;  // reloaded after a merge, an unfreeze, a refusal or a partial load
  Time expires_at = Time::max();  // of the next expiry, stamp or retry; set by each expiry
  bool awaits_step = false;       // in Maintenance's queue; only urgent deadlines expire meanwhile
  Time review_at;                 // of the next look at the keys that transactions hold
  Time loaded_at;                 // of the election or the last change of the range
  Timestamp last_due_write;       // no later version has replaced a due key
};

// EphemeralStores::close() resets all but `versions` and `begins_outdated`. It runs at the
// end of the term, and when a begin entry is refused or overtaken by a freeze.
struct EphemeralState {
  // The former leader's store, from the applied begin entry until it is loaded.
  struct Arrival {
    std::optional<PartsReader> parts;  // until `store` has them
    uint64_t losses = 0;               // as the begin entry has left them
    std::unique_ptr<Ephemeral> store;
  };
  // The store on its way into the log.
  struct Transfer {
    struct Flight {
      Index entry;
      Time proposed;
    };
    std::vector<Callback<void(Result<>)>> waiters;  // until `outcome` is set
    bool is_at_once = false;                        // no part waits for another one to be applied
    ReplicaId successor;                            // must have all parts too; may be none
    std::optional<PartsWriter> writer;              // once the store is open
    std::optional<PartsWriter::Part> next;          // encoded, and not proposed yet
    uint64_t proposed = 0;                          // how many parts
    std::deque<Flight> flights;                     // the parts that are not applied
    size_t flights_max = 4;
    Index last_entry, successor_match;
    Time progress;  // the last one
    std::optional<Result<>> outcome;
  };
  std::unique_ptr<Ephemeral> store;  // from its opening until the range changes
  std::optional<Arrival> arrival;
  bool awaits_step = false;  // in the queue of EphemeralStores
  UniqueVersions versions;
  std::vector<std::pair<ReadRequest, Callback<void(Result<ReadAnswer>)>>> requests;  // that wait
  std::optional<Transfer> transfer;  // until the store resumes or the range changes
  std::optional<Time> begins;  // a begin entry was proposed then; until it is applied, or close()
  Index begins_outdated;  // begins up to here are ignored; set when the store is logged or closed

  // The entry that opens the store consumes the logged copy, so leadership must stay meanwhile.
  bool is_opening() const { return (begins || arrival) && !store; }
  bool is_being_logged() const { return transfer && !transfer->outcome; }
};

// A split without a boundary gets one in `command` before it is proposed.
struct SplitOrMerge {
  enum class Phase : uint8_t {
    kAnnounced,  // the followers save their states
    kSaving,     // the leader saves its state
    kFetching,   // workers read the rows that decide the boundary
    kProposing   // the ephemeral store and the entry go into the log
  };
  partition::Command command;
  Token token = 0;
  Phase phase = Phase::kSaving;  // kAnnounced and kFetching return to kSaving
  uint8_t misses = 0;            // DiskReads counts them, and resets them when a read succeeds
  Index at = {};                 // of its entry, once it is proposed
};

struct Leadership {
  const Term term;
  const partition::LogClock clock;  // starts at the greatest log time of the log and the state
  const SemanticLevel log_level;  // the highest of the entries that were unapplied at the election

  Owned<class Groups, bool> serves;  // Replica::can_serve() after the last step
  Owned<class GroupTable, Stages> stages;
  Owned<class Proposer, Proposals> proposals;
  // The first timestamp of every later leader is at least this one; 0: no snapshot is confirmed yet.
  Owned<class ReadIndex, Timestamp> confirmed;
  Owned<class Maintenance, Deadlines> deadlines;
  Owned<class EphemeralStores, EphemeralState> ephemeral;
  // From the request until it is refused or its entry is applied.
  Owned<class SplitMerge, std::optional<SplitOrMerge>> split_or_merge;
  // The group was quiet, and was woken then for a change of members. Reset when the
  // Reconfigurer finds it quiet again, or an election timeout later.
  Owned<class Reconfigurer, std::optional<Time>> woken_to_move;
};

}  // namespace kahuna::node
