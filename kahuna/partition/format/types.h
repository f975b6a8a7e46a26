// The values that all parts of a partition share: its range, commands, replies and records.
// P1 to P7 are the invariants of state/state_machine.h, and SPM1 to SPM5 those of state/split_merge.h.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "kahuna/partition/format/deadline_shifts.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/partition/format/record.h"
#include "kahuna/raft/types.h"
#include "runtime/error.h"
#include "runtime/time.h"

namespace kahuna::partition {

// [start, end) of positions (partition/format/position.h); end empty = unbounded.
struct Descriptor {
  PartitionId id;
  uint64_t generation = 1;
  std::string start, end;
  bool contains(std::string_view position) const {
    return position >= start && (end.empty() || position < end);
  }
  // `range` has an end.
  bool covers(const PositionRange& range) const {
    return contains(range.start) && (end.empty() || range.end <= end);
  }
  friend bool operator==(const Descriptor&, const Descriptor&) = default;
};

// The kind of a command or a query, as on the wire. state/kinds.h names the later ones.
enum class CommandKind : uint8_t { kSet = 1, kDelete = 2, kGet = 3, kExists = 4, kScan = 5 };

// Flags are ANDed.
struct Conditions {
  bool if_exists = false;  // XX
  bool if_absent = false;  // NX: absent or deleted
  // CMP: bytes equal; present but empty also matches a missing key.
  std::optional<std::string> if_value;
  std::optional<Revision> if_revision;  // CMPREV: includes a deletion's revision and -1
};

struct Command {
  CommandKind kind = CommandKind::kSet;
  OperationId operation;
  Watermark watermark;  // the highest that the leader has observed, as is `heard`
  Timestamp heard;
  std::string key;
  std::string value;  // kSet
  std::string body;   // of kinds that have one; only their own code reads it
  Conditions conditions;
  // Its entry is at least of this level, whatever that of the cluster. Not encoded.
  SemanticLevel level;
  Time received;  // by the leader, for its operators. Not encoded.
};

// Limits, part of the wire and disk contract.
inline constexpr size_t kKeyBytesMax = 8 * 1024;
inline constexpr size_t kValueBytesMax = 1024 * 1024;
// Of a reply's body: it is remembered with the operation.
inline constexpr size_t kReplyBodyBytesMax = 240;
// No encoded command is larger whose value and body together, and whose comparand, have at most so
// many bytes.
constexpr size_t command_bytes_max(size_t value_bytes_max) {
  return kKeyBytesMax + 2 * value_bytes_max + 256;
}
// Exactly-once records kept per partition; beyond it the floor rises past the oldest, unless that one
// is recent.
inline constexpr size_t kOperationRecordsMax = 65'536;
// A record is recent for so much log time after its proposal: 15 seconds, and one for its commit.
inline constexpr uint64_t kReplyKeptMs = 16'000;
// While a replica is short of memory, only so many older ones stay.
inline constexpr size_t kOldRepliesKept = 16;

enum class Outcome : uint8_t {
  kDone = 1,      // set or deleted; `revision` is the new one
  kNotSet = 2,    // a condition did not hold; `revision` is the current one
  kNotFound = 3,  // delete of an absent key, whatever its conditions; `revision` is the current one
  // P2; outcome of the original unknown. `stamp` is the partition's last: born there is new enough.
  kTooOld = 4,
  kOutOfRange = 5,  // P4; not done
  kRefused = 6,     // not a valid command of this semantic level; not done
  // The key's value does not allow the command; not done, and remembered as such. `body` says
  // why, for people.
  kUnfit = 7,
  // The lock is taken, and the leader asks again when it is free: not done, and not remembered.
  kWaits = 8,
  // An intent of a transaction is in the way, or its own is: not done, and not remembered. `body` says
  // whose (txn::Intent).
  kBlocked = 9,
  // A keyspace still writes a large revision: not done, and not remembered.
  kBusy = 10,
};

struct Reply {
  Outcome outcome = Outcome::kDone;
  Revision revision;
  Watermark stamp;        // for the client to send back; 0 = nothing
  Timestamp version;      // of the written or the found record; 0 = nothing
  bool replayed = false;  // answered from an exactly-once record
  std::string body;       // only the kind's own code reads it; its record holds kReplyBodyBytesMax
};

struct Record {
  std::string value;
  Revision revision;
  Watermark stamp;  // for the client to send back
  Timestamp version;
  Fields fields;
  Origin created;
};

struct ScanItem {
  std::string key;
  Record record;
  uint64_t ttl_ms = 0;    // the remaining time; 0: it does not expire, or was not asked for
  uint64_t identity = 0;  // for a transaction
};
struct ScanPage {
  std::vector<ScanItem> items;
  std::string cursor;  // pass back to go on; empty = complete
  uint64_t count = 0;  // of keys found, also when they are not in `items`
  Timestamp drawn;     // the highest odd version that was looked at, of deleted keys too
};
struct ScanRequest {
  enum class Only : uint8_t { kAll, kKeys, kCount };
  std::string_view bucket, cursor;
  size_t limit = 0;           // 1..1000; of a count the same, as if the keys were wanted
  std::string_view from, to;  // keys of the bucket, [from, to); empty: no bound
  bool descending = false;
  Only only = Only::kAll;
  Timestamp at = kLatest;
  std::string_view start = {}, end = {};  // positions that bound it further; empty: no bound
};

// A page of a scan ends when its keys and values pass this many bytes, or after so many rows were
// looked at (deleted ones count); its cursor then goes on.
inline constexpr size_t kScanBytesMax = 1024 * 1024;
inline constexpr size_t kScanRowsMax = 10'000;

// A key that expires, a lease, or a deleted key that is to be forgotten.
struct Mortal {
  LogTime deadline;
  std::string position;
  friend auto operator<=>(const Mortal&, const Mortal&) = default;
};
// The urgent deadlines are those of held locks and leases.
enum class DeadlineSet : uint8_t { kAll, kUrgent };

struct Merges {
  uint64_t frozen_for = 0;  // the generation of the left neighbour; 0: the partition is not frozen
  std::vector<Descriptor> absorbed;  // ids and starts (SPM5)
  DeadlineShifts shifts;
  bool empty() const { return frozen_for == 0 && absorbed.empty() && shifts.by_start.empty(); }
};
std::string encode_merges(const Merges& merges);
std::optional<Merges> decode_merges(std::string_view bytes);

std::string encode_descriptor(const Descriptor& descriptor);
std::optional<Descriptor> decode_descriptor(std::string_view bytes);

// The range of a partition's ephemeral store: the spaces that begin in the partition.
Descriptor whole_spaces(Descriptor descriptor);
// Whether `later` shows that the partition `earlier` was absorbed (SPM1, SPM2).
inline bool was_absorbed(const Descriptor& earlier, const Descriptor& later) {
  return later.id != earlier.id && later.generation > earlier.generation &&
         later.contains(earlier.start);
}

}  // namespace kahuna::partition
