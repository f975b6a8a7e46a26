// Requests to a keyspace and their replies, as values. A keyspace has the semantics of one etcd.
//
// A request travels as the body of the kind kind_of(), under the key kNamePrefix + name.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/ids.h"
#include "runtime/levels.h"
#include "schemas/kinds_generated.h"

namespace kahuna::keyspace {

inline constexpr std::string_view kNamePrefix = "__kahuna:~etcd:";
inline constexpr uint8_t kWriteKind = uint8_t(wire::RequestKind::KeyspaceWrite),
                         kReadKind = uint8_t(wire::RequestKind::KeyspaceRead),
                         kAwaitKind = uint8_t(wire::RequestKind::KeyspaceAwait);

// Past these limits a request is refused with kTooLarge or kTooManySteps.
inline constexpr size_t kNameBytesMax = 64, kKeyBytesMax = 8 << 10;
inline constexpr size_t kRequestBytesMax = 3 << 19;             // of keys and values
inline constexpr size_t kTxnStepsMax = 16'384, kDepthMax = 32;  // comparisons count as steps
// Below kLargeTransactionsLevel: the longest list of a transaction, and all its steps.
inline constexpr size_t kBranchStepsMax = 128, kStepsMax = 4096;
// Keys that one revision deletes for a lease, and that it changes below level 6 (evaluation.h).
inline constexpr size_t kChangesMax = 16'384;
inline constexpr size_t kRenewalsMax = 1024;
// The reply to a transaction or a deletion is not paged.
inline constexpr size_t kTxnReplyBytesMax = 6 << 20;
inline constexpr int64_t kLeaseSecondsMin = 2, kSecondsMax = 9'000'000'000;
inline constexpr int64_t kFirstRevisionMax = int64_t{1} << 46;

// `end` empty: the one key. `end` a single zero byte: all from `key` on. Otherwise [key, end).
struct Keys {
  std::string key, end;
  bool is_open() const { return end.size() == 1 && end[0] == 0; }
  bool contains(std::string_view other) const {
    return end.empty() ? other == key : other >= key && (is_open() || other < end);
  }
};

struct Pair {
  std::string key, value;
  int64_t created = 0, modified = 0;  // revisions
  int64_t version = 0;                // puts since its creation; 0: the key was deleted
  int64_t lease = 0;
  friend bool operator==(const Pair&, const Pair&) = default;
};

enum class Field : uint8_t { kKey, kVersion, kCreated, kModified, kValue, kLease };

struct Compare {
  enum class Relation : uint8_t { kEqual, kGreater, kLess, kNotEqual };
  Keys keys;
  Field field = Field::kVersion;  // not kKey
  Relation relation = Relation::kEqual;
  int64_t number = 0;
  std::string value;
};

// Zero means no limit and no bound.
struct Selection {
  int64_t revision = 0, limit = 0;
  Field order = Field::kKey;
  bool descending = false, keys_only = false, count_only = false;
  int64_t modified_min = 0, modified_max = 0, created_min = 0, created_max = 0;
};

struct Step {
  enum class What : uint8_t { kRange, kPut, kDelete, kTxn };
  What what = What::kRange;
  Keys keys;
  std::string value;  // kPut, as are `lease` and `keeps_*`
  int64_t lease = 0;
  bool wants_previous = false, keeps_value = false, keeps_lease = false;
  Selection selection;            // kRange
  std::vector<Compare> compares;  // kTxn
  std::vector<Step> then, otherwise;
};

// A key of another store.
struct Loaded {
  Pair pair;
  uint32_t order = 0;  // among the changes of its revision
};

struct Request {
  enum class What : uint8_t {
    kStep,
    kCompact,     // at `revision`
    kGrant,       // leases[0], which is not 0, for `seconds`
    kRenew,       // `leases`
    kRevoke,      // leases[0]
    kCreate,      // at `revision`, or at 1; it keeps `seconds` of history, or all of it for 0
    kSetHistory,  // to `seconds`
    kDestroy,     // the keyspace is gone at once, and its records are removed in the background
    kStatus,
    kShowLease,  // leases[0]
    kLeaseKeys,  // likewise, with its keys in Reply::step.pairs
    kListLeases,
    // Events from `revision` on, of `step.keys` (an empty key: of all), with `step.wants_previous`.
    kEvents,
    // Likewise, but the leader waits up to 2 s for that revision. Its Status may be stale.
    kAwaitEvents,
    // Adds `loaded` with their own revisions, and lets `leases` last `seconds`. The keyspace must be empty, or have
    // no change since its compaction. It is then compacted at `revision`, unless it has passed that. Without `loaded`,
    // a keyspace that is not empty only changes the seconds of leases that it has.
    kLoad,
    kStage,     // uploads.h
    kRunUpload  // likewise
  };
  What what = What::kStep;
  Step step;
  int64_t revision = 0;
  std::vector<int64_t> leases;
  int64_t seconds = 0;
  std::string cursor;  // pages.h
  std::vector<Loaded> loaded;
};

// A refused request has changed nothing, except for kReplyLost.
enum class Refusal : uint8_t {
  kNone,
  kMalformed,
  kNoKeyspace,
  kKeyspaceExists,
  kBeingDestroyed,  // the name is free in a moment
  kEmptyKey,
  kKeyNotFound,
  kValueProvided,
  kLeaseProvided,
  kTooManySteps,
  kDuplicateKey,
  kTooLarge,
  kCompacted,
  kFutureRevision,
  kLeaseNotFound,
  kLeaseExists,
  kTooManySeconds,
  kReplyLost,  // an earlier attempt was executed, and its revision has been compacted since
  kInUse,      // a load has met the writes of a client
  kUploadLost  // the transaction may be sent again
};

struct Status {
  uint64_t id = 0;  // never 0; a reused name gets a new id
  int64_t revision = 0, compacted = -1;
  uint64_t term = 0;            // rises when another leader writes
  int64_t keys = 0, bytes = 0;  // bytes of the history too
  int64_t history_seconds = 0;
};

struct StepReply {
  int64_t revision = 0;     // of the keyspace after this step
  std::vector<Pair> pairs;  // of a put or a deletion: the previous ones
  int64_t count = 0;        // keys in the range, or deleted
  int64_t selected = 0;     // ... that passed the Selection's bounds
  bool more = false, succeeded = false;
  std::vector<StepReply> replies;  // one for each step of the branch taken
};

struct Lease {
  int64_t id = 0;
  int64_t granted_seconds = 0, left_seconds = -1;  // 0 and -1: there is no such lease
};

struct Event {
  Pair pair;
  std::optional<Pair> previous;
};

struct Reply {
  Refusal refusal = Refusal::kNone;
  Status status;  // of refusals too, if the keyspace has evaluated them
  StepReply step;
  std::vector<Lease> leases;
  // All events up to the revision `through`, which may lie below Status::revision.
  std::vector<Event> events;
  int64_t through = 0;
  std::string cursor;  // pages.h
  // For events refused as compacted: the revision at which the last restore continued; 0: none.
  int64_t restored = 0;
  bool omits_pairs = false;  // pages.h; no leader sends it
};

uint8_t kind_of(const Request& request);
// Validates the request without reading the keyspace. kNone: it is valid.
Refusal check(const Request& request, SemanticLevel level = kCurrentSemanticLevel);

std::string encode(const Request& request);
std::string encode(const Reply& reply);
std::optional<Request> decode_request(std::string_view body);
std::optional<Reply> decode_reply(std::string_view body);

}  // namespace kahuna::keyspace
