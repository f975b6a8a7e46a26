// The table of the kinds of requests that a partition executes, one row each. Nodes route, replicate,
// deduplicate and answer a request by its row, and never look into its body.
//
//   KND1 a number never changes its meaning: it is in logs, in requests and in other people's programs;
//   KND2 a command is executed only in an entry of its kind's level, or of a later one. Replicas of every version
//        refuse it in an earlier one;
//   KND3 validate() and apply() depend only on the command and on the applied state.
//
// To add a kind: a number in schemas/kinds.fbs, a function in commands/, its tables in schemas/, a row in
// kinds.cc.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/partition/format/position.h"
#include "kahuna/partition/format/versions.h"
#include "kahuna/partition/state/command.h"
#include "kahuna/partition/state/state_machine.h"
#include "schemas/kinds_generated.h"

namespace kahuna::partition {

class Change;
class RetentionRules;

using wire::RequestKind;
constexpr CommandKind kind_of(RequestKind number) {
  return static_cast<CommandKind>(number);
}

// The right that a client needs for a kind. kahuna/node/auth/rights.cc checks it.
enum class Permission : uint8_t {
  kUnset,  // refused when a kind is defined
  kAdmin,  // on all keys
  kSignedIn,
  kReadKey,
  kWriteKey,
  kAdminKey,
  kReadBucket,
  kReadAll,
  kReadSomewhere,
  kWriteSomewhere,
  kLeaseKeys,  // read or write, as the kind does, on every key of the lease
  // These depend on the request's body or key.
  kAttach,
  kHeldLock,
  kCommit,
  kTxnRead,
  kTxnConfirm,
  kTxnLock,
  kTxnClaim,
  kList,
  kWatch,
  kHold,
  kMembers,
  kUsers,
  kScrub,
  kPlace
};

// A read of applied state, as a value.
struct Query {
  CommandKind kind = CommandKind::kGet;
  std::string key, cursor;          // kScan: the bucket
  uint32_t limit = 0;               // 0: the default
  Timestamp at = kLatest;           // reads at that timestamp
  LogTime now;                      // the leader's, when it reads
  std::string body;                 // only the kind's own code reads it
  Timestamp age;                    // of the transaction that reads; 0: there is none
  bool shows_versions = false;      // to a client (node/ordering/unique_versions.h)
  bool inspects = false;            // it leaves the order of eviction alone
  bool takes_headers = false;       // of paged strings; otherwise joined_strings.h applies
  Timestamp last_intent = kLatest;  // the newest intent that its first wait was for
  Timestamp open_version;           // a shared version that later writes may still get; 0: none

  // The version as the answer shows it.
  Timestamp shown(Timestamp version) const {
    return version == open_version ? unusable_version(version) : version;
  }
};

// A read that met an intent. It is repeated once the intent is resolved.
struct BlockedRead {
  std::string intent;  // txn::Intent
  Query query;
};

struct Answer {
  std::optional<Record> record;  // none = no such key
  Revision revision;  // without a record: of the key's deletion, or of a lock, if it is known
  ScanPage page;
  std::string body;
  std::optional<Reply> reply;  // of a command to an ephemeral store (node/ephemeral/ephemeral.h)
  std::unique_ptr<BlockedRead> blocked_read;  // if set, all other fields are empty
  Timestamp version;                          // of `read`: of the record, or of the key's deletion
  bool is_expired = false;  // of `read` and `txn-read`: `revision` is that of an expired key
  bool uncertain = false;   // set by the leader (node/ordering/certain_versions.h)
  Timestamp due_mark;       // set by the leader (txn/due_keys.h)
};

// Where a request names the user keys that it concerns.
enum class KeyPlace : uint8_t {
  kInKey,
  kInWrites,    // the body lists a transaction's writes
  kInKeyspace,  // the body is an operation on a keyspace
  kNone
};

struct Kind {
  CommandKind number;
  std::string_view name;  // for messages and metrics
  Permission permission;
  SemanticLevel level;  // that introduced it
  // Commands; null for queries. validate() adds this kind's rules to those of all commands; null: it has none.
  Result<> (*validate)(const CommandView& command) = nullptr;
  Result<Reply> (*apply)(const CommandView& command, Change& change) = nullptr;
  // Queries; null for commands.
  Result<Answer> (*read)(StateMachine& state, const Query& query) = nullptr;
  // Calls StateMachine::prefetch() for the records that apply() will read. Null: only for that of its key.
  void (*prefetch)(const CommandView& command, StateMachine& state) = nullptr;
  // The prefix of its keys; empty: they are user keys.
  std::string_view names = {};
  // A leader's own command to its partition. It names no key, and is not deduplicated. No client may send it,
  // unless it is of operators.
  bool is_inner = false;
  bool is_of_operators = false;
  // Ephemeral keys and locks do not support it.
  bool is_durable = false;
  // The command itself checks for an earlier execution of its operation, chooses the outcome to remember, and
  // checks for intents.
  bool checks_itself = false;
  // Only nodes send it, inner or not.
  bool is_of_nodes = false;
  // Its request names a partition, and no key.
  bool names_a_partition = false;
  // Its key names a lease, which lies at the start of that space.
  bool names_a_lease = false;

  // The positions by which it is routed, from its body. Null or nullopt: it is routed by its key.
  std::optional<PositionRange> (*reach)(std::string_view body) = nullptr;
  KeyPlace keys = KeyPlace::kInKey;
  bool serves_frozen = false;  // a partition that is frozen for a merge still serves it
  // Of commands.
  bool needs_quota = false;        // a full prefix refuses it
  bool takes_memory = true;        // a full ephemeral store refuses it
  bool writes_intents = false;     // and no versions
  bool resolves_intents = false;   // it carries the outcome of transactions
  bool needs_saved_state = false;  // the leader saves its state to the engine before it proposes
  // Of queries.
  bool scans = false;           // its key is a bucket, and its answer a page
  bool reads_one_key = false;   // only writes of that key can change its answer
  bool reads_versions = false;  // at a snapshot it reads nothing but versions and intents
  bool lists_names = false;     // its answer is a keys::Listing, from the index of names
  bool counts_as_load = true;   // for splits and the pace of expiry
  bool expires_key = true;      // a record beyond its deadline is removed first
  bool needs_flush = false;     // the engine must have flushed the state that it reads
  bool reports_stamp = false;   // the response's watermark covers every write of the partition

  bool writes() const { return apply != nullptr; }
};

// The kinds that the node's own code names.
inline constexpr CommandKind
    kPut = kind_of(RequestKind::Put),
    kExpire = kind_of(RequestKind::Expire), kRange = kind_of(RequestKind::Range),
    kListPart = kind_of(RequestKind::ListPart), kLeaseShow = kind_of(RequestKind::LeaseShow),
    kLeaseDrop = kind_of(RequestKind::LeaseDrop), kLeaseForget = kind_of(RequestKind::LeaseForget),
    kLock = kind_of(RequestKind::Lock), kUnlock = kind_of(RequestKind::Unlock),
    kLockShow = kind_of(RequestKind::LockShow), kSequenceNext = kind_of(RequestKind::SequenceNext),
    kSequenceGet = kind_of(RequestKind::SequenceGet),
    kEphemeralBegin = kind_of(RequestKind::EphemeralBegin),
    kEphemeralPart = kind_of(RequestKind::EphemeralPart), kCommit = kind_of(RequestKind::Commit),
    kPrepare = kind_of(RequestKind::Prepare), kDecide = kind_of(RequestKind::Decide),
    kResolve = kind_of(RequestKind::Resolve), kTxnForget = kind_of(RequestKind::TxnForget),
    kTxnShow = kind_of(RequestKind::TxnShow), kTxnCheck = kind_of(RequestKind::TxnCheck),
    kTxnLock = kind_of(RequestKind::TxnLock), kTxnUnlock = kind_of(RequestKind::TxnUnlock),
    kTxnRead = kind_of(RequestKind::TxnRead), kTxnConfirm = kind_of(RequestKind::TxnConfirm),
    kTxnBarrier = kind_of(RequestKind::TxnBarrier), kTxnClaim = kind_of(RequestKind::TxnClaim),
    kTxnAcquire = kind_of(RequestKind::TxnAcquire), kTxnStage = kind_of(RequestKind::TxnStage),
    kTxnReserve = kind_of(RequestKind::TxnReserve), kTxnIntents = kind_of(RequestKind::TxnIntents),
    kTxnReadKeys = kind_of(RequestKind::TxnReadKeys);

// The body of an expiry. The records at these positions are removed; a tombstone is removed if its key was
// deleted at that horizon. Without positions the command changes nothing. `rules` may be null.
std::string expiry_of(const std::vector<std::string>& positions, Timestamp horizon = {},
                      const RetentionRules* rules = nullptr);
// The body of an expiry that frees old stored replies.
std::string freeing_old_replies();

// Checks the key of a request of that kind. kInvalid and kTooLarge describe a bad key.
Result<> validate_key(const Kind& kind, std::string_view key);

// The body of an expiry that removes the records regardless of their deadlines, except for held locks.
std::string dropping(const std::vector<std::string>& positions);

// Ephemeral stores (node/ephemeral/ephemeral.h): the command that begins the next store, and a part of a store
// that another leader takes over. The parts come in order, and the last one is marked.
enum class EphemeralBegin : uint8_t { kStartsEmpty = 0, kTakesOver = 1, kGoesOn = 2 };
std::string ephemeral_begin(EphemeralBegin how);
std::string ephemeral_part(uint64_t number, bool is_last, std::string_view bytes);

// Executes a query, unless an intent blocks it.
Result<Answer> read(StateMachine& state, const Query& query);

extern const std::array<const Kind*, 256> kKindsByNumber;
// Null: this version has no such kind.
inline const Kind* find_kind(CommandKind number) {
  return kKindsByNumber[static_cast<uint8_t>(number)];
}
// A kind without a row has the defaults.
inline const Kind& properties_of(CommandKind number) {
  static constexpr Kind kDefaults{};
  return find_kind(number) ? *find_kind(number) : kDefaults;
}

}  // namespace kahuna::partition
