// The one model of a round, for all protocols. It shares no logic with the server.
//
//   RM1 a commit raises the revision of a key once, unless it changes only the time to live. The
//       end of a lease raises it too, and an expiry does not. A commit of Redis raises it twice if
//       it creates and deletes the key, and may do so if it puts and deletes an existing one;
//   RM2 each write gives the key a version above all that reads have shown;
//   RM3 a put sets the key's lease, unless it keeps the time to live. A rename or copy frees its
//       target, and refuses a source with a lease. All other writes keep the lease;
//   RM4 a key may expire at any moment after its time to live or its lease may have ended;
//   RM5 no condition on a revision holds for an expired key;
//   RM6 an ephemeral key is like a durable one, but a new one may begin at any higher revision.
#pragma once

#include "sim/records/service_models.h"

namespace kahuna::sim::records {

struct Record {
  Type type = Type::kNone;
  std::string value;
  int64_t ttl_ms = 0;       // as it was set
  int64_t due_ms = kNever;  // the earliest end of that time
  size_t lease = 0;
  // The bounds differ after calls that may have shared a commit.
  int64_t revision_min = -1, revision_max = -1;
  // Such a call may join the commit of the last write, if it began before this event.
  uint64_t open_commit_end = 0;
  bool was_absent = false;    // before that commit
  int64_t version = 0;        // 0: no reply has named it
  int64_t shown_version = 0;  // the highest
  // A bit for each kWatch step after which no commit has changed the record; and those bits before
  // the open commit, if that has created the key.
  uint64_t watches = 0, watches_of_absence = 0;

  bool is_expired = false;  // while it is absent

  bool exists() const { return type != Type::kNone; }
  friend bool operator==(const Record&, const Record&) = default;
};
using Records = std::array<Record, kKeys>;

struct State {
  explicit State(const Round& round);

  Records records;
  std::array<LockModel, 2> locks;  // the durable one, and the ephemeral one
  std::array<LeaseModel, kLeases + 1> leases;
  SequenceModel sequence;
  friend bool operator==(const State&, const State&) = default;
};

// The first part of a reply that contradicts the model.
struct Mismatch {
  std::string_view part;
  size_t key = 0;
  size_t matches = 0;  // the comparisons that have passed before it
};

// Runs the call as one transaction. After a mismatch `state` is unspecified.
std::optional<Mismatch> run_call(const Call& call, State& state);
// Removes the key as its time to live does. So do an eviction and the loss of its store.
void expire(Record& record);
void drop_with_lease(Record& record);

uint64_t hash_of(const State& state);
// A line for each part that the round has used.
std::string describe(const State& state, const Round& round);

}  // namespace kahuna::sim::records
