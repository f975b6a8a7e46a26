// The one model of a record, for all protocols. It shares no logic with the server.
//
//   RM1 a commit raises the revision of a key once, unless it changes only the time to live. The
//       end of a lease raises it too, and an expiry does not. A commit of Redis raises it twice if
//       it creates and deletes the key, and may do so if it puts and deletes an existing one;
//   RM2 each write gives the key a version above all that reads have shown;
//   RM3 a put sets the key's lease, unless it keeps the time to live. A rename or copy frees its
//       target, and refuses a source with a lease. All other writes keep the lease;
//   RM4 a key may expire at any moment after its time to live or its lease may have ended;
//   RM5 no condition on a revision holds for an expired key.
#pragma once

#include "sim/records/transcript.h"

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

// The first part of a reply that contradicts the model.
struct Mismatch {
  std::string_view part;
  size_t key = 0;
  size_t matches = 0;  // the comparisons that have passed before it
};

// Runs the call as one transaction. After a mismatch `records` is unspecified.
std::optional<Mismatch> run_call(const Call& call, Records& records);
// Each removes the key if its time to live, or its lease, may have ended. False: it cannot have.
bool expire(Record& record, int64_t now_ms);
bool drop_with_lease(Record& record, const Round& round, int64_t now_ms);

uint64_t hash_of(const Records& records);
std::string describe(const Record& record);

}  // namespace kahuna::sim::records
