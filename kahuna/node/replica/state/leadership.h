// The state of one term in which a replica leads. Groups::process_group makes it at the end of the turn
// of the election, and destroys it at the end of the turn in which leadership is lost. So every field
// starts each term with its default.
#pragma once

#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "kahuna/node/api/waiting.h"
#include "kahuna/node/memory/certain_versions.h"
#include "kahuna/node/memory/ephemeral.h"
#include "kahuna/node/memory/expiry.h"
#include "kahuna/node/memory/last_writes.h"
#include "kahuna/node/memory/read_barriers.h"
#include "kahuna/node/memory/shown_versions.h"
#include "kahuna/node/memory/stages.h"
#include "kahuna/node/replica/state/owned.h"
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
  LastWrites last_writes;
  LogTime last_stamp;  // the greatest in the log

  uint64_t timestamp_request = 0;  // the one that followed the election; 0: none yet
  bool has_timestamp = false;      // that request was answered
  std::vector<Held> held;          // wait for that answer, in order

  CertainVersions certain;
  bool is_uncertified = false;  // the group is in Proposer::uncertified_
  ReadBarriers barriers;
  std::vector<Held> barred;  // wait behind the barriers, in order

  ShownVersions shown;
  Timestamp drawn;                // no proposed command draws a higher version
  std::vector<Held> unversioned;  // wait for a new version, in order
};

struct Deadlines {
  Expiry expiry;
  Time expires_at = Time::max();  // of the next expiry or stamp
  Time expiry_turn;               // by ExpiryPace
};

struct EphemeralState {
  struct Transfer {
    std::vector<std::string> parts;  // of the store, for the next leader
    size_t proposed = 0;
    Callback<void()> then;  // runs once the parts are in the log
    bool given = false;     // `then` has run
  };
  std::unique_ptr<Ephemeral>
      store;  // null until the first request, and after a change of the range
  ShownVersions shown;
  std::vector<std::pair<ReadRequest, Callback<void(Result<ReadAnswer>)>>> requests;  // that wait
  std::optional<Transfer> transfer;
  std::optional<Time> begins;  // a begin entry was proposed then, and is not applied yet
  Index
      begins_outdated;  // begins up to here were proposed before the store was last logged or dropped

  // The entry that opens the store consumes the logged copy, so leadership must stay meanwhile.
  bool is_opening() const { return begins && !store; }
};

struct SplitOrMerge {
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
  Index at = {};       // of its entry, once it is proposed
};

struct Leadership {
  const Term term;
  const partition::LogClock clock;
  const SemanticLevel log_level;  // the highest in the log at the election

  Owned<class Groups, bool> serves;  // Replica::can_serve() after the last step
  Owned<class GroupTable, Stages> stages;
  Owned<class Proposer, Proposals> proposals;
  // The first timestamp of every later leader is at least this one; 0: no snapshot is confirmed yet.
  Owned<class ReadIndex, Timestamp> confirmed;
  Owned<class Maintenance, Deadlines> deadlines;
  Owned<class EphemeralStores, EphemeralState> ephemeral;
  // From the request until its entry is applied or refused.
  Owned<class SplitMerge, std::optional<SplitOrMerge>> split_or_merge;
  // The group was quiet, and was woken then for a change of members. Reset before the next step.
  Owned<class Reconfigurer, std::optional<Time>> woken_to_move;
};

}  // namespace kahuna::node
