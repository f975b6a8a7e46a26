// The calls of the workload `records`, in terms that no protocol owns. All client hosts share it.
//
//   TRS1 a round has keys, locks, leases and a sequence of its own, so the checker takes it alone;
//   TRS2 no two writes of a round have the same value, or the same long time to live;
//   TRS3 a condition names only a revision, version or token that a completed call has shown;
//   TRS4 times are milliseconds of World::fastest_clock(), which no node's clock outruns.
#pragma once

#include <array>
#include <bitset>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "kahuna/partition/format/types.h"
#include "sim/records/service_steps.h"

namespace kahuna::sim::records {

// The first kBucketKeys names share a bucket. Each other name has its own. The keys below kNames
// are durable, and the others are the ephemeral keys with the same names.
inline constexpr size_t kNames = 4, kKeys = 2 * kNames, kBucketKeys = 2;
constexpr bool is_ephemeral(size_t key) {
  return key >= kNames;
}
inline constexpr size_t kLeases = 2;                        // numbered from 1; 0 means no lease
inline constexpr size_t kCallsMax = 512, kWatchesMax = 64;  // of a round
inline constexpr int64_t kNever = INT64_MAX;
// A short time to live ends during the run. A long one is a multiple of kLongTtlMs.
inline constexpr int64_t kShortTtlMsMax = 2'000, kLongTtlMs = 6 * 3'600'000;

enum class Type : uint8_t { kNone, kString, kList };

// As docs/reference/guarantees.md marks such a version.
constexpr bool is_unusable(int64_t version) {
  return version % 128 == 124;
}

// The parts of a record that a reply has shown.
struct Seen {
  std::optional<bool> exists, expires;
  std::optional<Type> type;
  std::optional<std::string> value;  // of a list: each element with a blank behind it
  std::optional<int64_t> ttl_ms;     // 0: none
  std::optional<int64_t> revision, version;
  std::optional<size_t> lease, other_lease;  // the key does not belong to `other_lease`
};

enum class If : uint8_t {
  kAlways,
  kAbsent,
  kExists,
  kValue,
  kRevision,
  kVersion,
  kNewerVersion,
  kLease,
  kNoTtl,
  kHasTtl,
  kTtlBelow,
  kTtlAbove,
  kUnchanged,  // since the kWatch step with that number
  kHeld        // the durable lock, with that token
};

struct Condition {
  If kind = If::kAlways;
  size_t key = 0;
  int64_t number = 0;
  std::string value;
};

enum class Verb : uint8_t {
  kGet,
  kPut,
  kDelete,
  kExtend,
  kAdd,
  kAppend,
  kPush,
  kPop,
  kRename,
  kCopy,
  kRange,  // reads the elements of a list
  kWatch
};

struct Step {
  Verb verb = Verb::kGet;
  size_t key = 0, to = 0;  // `to`: of kRename and kCopy
  std::string value;
  int64_t number = 0;  // the amount of kAdd, or the number of kWatch
  int64_t ttl_ms = 0;  // of kPut and kExtend; 0: none
  bool keeps_ttl = false;
  size_t lease = 0;
  Condition condition;
  bool needs_string = false;  // it leaves a list as it is

  // From the reply:
  Seen before;
  std::optional<bool> is_done;
  std::optional<std::string> result;         // the sum, the new length, or the popped element
  std::optional<int64_t> revision, version;  // of the write

  bool writes() const { return verb != Verb::kGet && verb != Verb::kRange && verb != Verb::kWatch; }
  bool has_target() const { return verb == Verb::kRename || verb == Verb::kCopy; }
};

// A request or a transaction. It runs `steps` if all guards hold, and else `otherwise`.
struct Call {
  enum class Outcome : uint8_t { kOpen, kDone, kRefused, kUnknown };

  std::string protocol;  // for reports
  std::string_view way;  // the name of its Protocol
  std::vector<Condition> guards;
  std::vector<Step> steps, otherwise;
  std::optional<ServiceStep> service;
  bool is_ephemeral = false;  // it goes to the ephemeral store as a whole
  std::optional<bool> guards_held;
  bool may_share_commit = false;  // Redis commits the commands of several clients together
  bool is_snapshot = false;       // it is strict only for each key alone
  bool may_be_older = false;      // the cluster may be below level 13
  Outcome outcome = Outcome::kOpen;
  uint32_t operation = 0;           // in the History
  std::optional<uint32_t> follows;  // the last done operation before it in a pipeline
  // Events of the History. A call without an outcome has an end only if it cannot act later.
  uint64_t began = 0, ended = UINT64_MAX;
  int64_t began_ms = 0, ended_ms = kNever;

  bool writes() const;
};

struct Lease {
  uint64_t id = 0;                      // 0: it is not granted
  int64_t ttl_ms = 0, due_ms = kNever;  // of the grant
  bool must_end = false;                // it is short, or revoked
};

// A change that a watch has reported.
struct Event {
  size_t key = 0;
  Seen seen;  // it always has a revision
  bool is_expiry = false;
};

// The cluster has counted the loss of an ephemeral store, and the simulator has seen its cause.
struct Loss {
  uint64_t event = 0;  // the last one of the History before it
  partition::Descriptor range;
};

struct Round {
  size_t number = 0;
  bool may_evict = false;  // the run has little memory for ephemeral keys
  std::deque<Call> calls;  // in the order of their beginnings
  std::array<Lease, kLeases + 1> leases;
  std::deque<std::vector<Event>> events;  // of each watch

  // For the clients:
  bool is_busy = false;
  bool is_closed = false;                          // only the audit after healing follows
  int64_t values = 0, long_ttls = 0, watches = 0;  // drawn so far
  int64_t latency_ms = 10;                         // of the last write
  std::array<Seen, kKeys> shown;                   // by the last read or put with a version

  std::optional<int64_t> token;  // of the last grant of the durable lock
  std::bitset<kKeys> used;
  std::bitset<2> used_locks;  // the durable one, and the ephemeral one
  bool has_pushed = false;    // so a key may be a list
  bool has_sequence = false;  // by the last reply

  std::string prefix() const;
  std::string service_name() const { return prefix() + "s"; }  // of both locks, and of the sequence
  std::string bucket(size_t key) const;
  std::string name(size_t key) const;
};

struct Transcript {
  std::deque<Round> rounds;
  std::vector<Loss> losses;
  size_t reshapes = 0;  // the splits that clients have requested
  bool has_user = false, is_audited = false;
};

// For reports. Ephemeral keys have capital letters.
char letter_of(size_t key);
std::string verb_of(const Step& step);
std::string describe(const Seen& seen);
std::string describe(const Step& step);
std::string describe(const Call& call);

}  // namespace kahuna::sim::records
