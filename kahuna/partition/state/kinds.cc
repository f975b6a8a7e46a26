#include "kahuna/partition/state/kinds.h"

#include <algorithm>
#include <array>

#include "kahuna/partition/commands/commands.h"
#include "kahuna/partition/commands/committed_intents.h"
#include "kahuna/partition/commands/key_groups.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/format/lease.h"
#include "kahuna/partition/format/lock.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/partition/indexes/transactions.h"
#include "kahuna/partition/state/dump.h"
#include "kahuna/partition/state/eviction.h"
#include "kahuna/partition/state/held_listing.h"
#include "kahuna/partition/state/import_epoch.h"
#include "kahuna/partition/state/joined_strings.h"
#include "kahuna/partition/state/keyspaces.h"
#include "kahuna/partition/state/split_merge.h"
#include "kahuna/partition/state/token_floor.h"
#include "kahuna/partition/state/usage.h"
#include "runtime/check.h"
#include "runtime/old_levels.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::partition {
namespace {

// The leader answers it without the state.
Result<Answer> read_nothing(StateMachine&, const Query&) {
  return Answer();
}

// A walk over all partitions goes on at the position `from`.
template <auto decode>
std::optional<PositionRange> reach_of_walk(std::string_view body) {
  const auto query = decode(body);
  return query ? std::optional(PositionRange{query->from, {}}) : std::nullopt;
}

std::optional<PositionRange> reach_of_lock(std::string_view body) {
  const auto lock = Body<txn::Lock>::read(body);
  if (!lock) return std::nullopt;
  if ((*lock)->piece()) return PositionRange{text_of((*lock)->piece()), {}};
  // A lock lies in one bucket.
  const std::string from = text_of((*lock)->from());
  return PositionRange{from, std::min(text_of((*lock)->to()), next_space_start(from + '\1'))};
}

constexpr SemanticLevel kFirst = kFirstSemanticLevel, kThird = kBodiesLevel;

// A command of split_merge.h, or with `query` a query.
constexpr Kind of_split_merge(CommandKind number, std::string_view name,
                              decltype(Kind::read) query = nullptr) {
  const bool writes = is_split_merge(number);
  return {.number = number,
          .name = name,
          .permission = Permission::kAdmin,
          .level = kSplitMergeLevel,
          .validate = writes ? validate_split_merge : nullptr,
          .apply = writes ? apply_split_merge : nullptr,
          .read = query,
          .is_inner = writes,
          .is_durable = true,
          .checks_itself = true,
          .is_of_nodes = true,
          .names_a_partition = true,
          .serves_frozen = !writes || number == kUnfreeze,
          .needs_saved_state = writes && number != kUnfreeze,
          .counts_as_load = number != kReplicas,
          .needs_flush = number == kContent};
}

constexpr Kind of_keyspaces(CommandKind number, std::string_view name) {
  const bool writes = number == kKeyspaceWrite;
  return {.number = number,
          .name = name,
          .permission = Permission::kAdmin,
          .level = kKeyspaceLevel,
          .validate = writes ? validate_keyspace : nullptr,
          .apply = writes ? apply_keyspace : nullptr,
          .read = writes ? nullptr : read_keyspace,
          .prefetch = prefetch_keyspace,
          .names = keyspace::kNamePrefix,
          .is_durable = true,
          .checks_itself = true,
          .keys = number == kKeyspaceAwait ? KeyPlace::kNone : KeyPlace::kInKeyspace};
}

constexpr std::array kKinds{
    Kind{.number = CommandKind::kSet,
         .name = "set",
         .permission = Permission::kWriteKey,
         .level = kFirst,
         .apply = apply_set,
         .needs_quota = true},
    Kind{.number = CommandKind::kDelete,
         .name = "delete",
         .permission = Permission::kWriteKey,
         .level = kFirst,
         .validate = validate_delete,
         .apply = apply_delete,
         .takes_memory = false},
    Kind{.number = kind_of(RequestKind::RedisDelete),
         .name = "redis-delete",
         .permission = Permission::kWriteKey,
         .level = kDatabasesLevel,
         .validate = validate_delete,
         .apply = apply_flush,
         .is_durable = true},
    Kind{.number = CommandKind::kGet,
         .name = "get",
         .permission = Permission::kReadKey,
         .level = kFirst,
         .read = read_key,
         .reads_one_key = true},
    Kind{.number = CommandKind::kExists,
         .name = "exists",
         .permission = Permission::kReadKey,
         .level = kFirst,
         .read = read_key,
         .reads_one_key = true},
    Kind{.number = CommandKind::kScan,
         .name = "scan",
         .permission = Permission::kReadBucket,
         .level = kFirst,
         .read = read_bucket,
         .scans = true},
    Kind{.number = kind_of(RequestKind::Add),
         .name = "add",
         .permission = Permission::kWriteKey,
         .level = kThird,
         .validate = validate_add,
         .apply = apply_add,
         .needs_quota = true},
    Kind{.number = kPut,
         .name = "put",
         .permission = Permission::kWriteKey,
         .level = kThird,
         .validate = validate_put,
         .apply = apply_put,
         .needs_quota = true},
    Kind{.number = kind_of(RequestKind::Extend),
         .name = "extend",
         .permission = Permission::kWriteKey,
         .level = kThird,
         .validate = validate_extend,
         .apply = apply_extend,
         .takes_memory = false},
    Kind{.number = kExpire,
         .name = "expire",
         .permission = Permission::kAdmin,
         .level = kThird,
         .validate = validate_expire,
         .apply = apply_expire,
         .prefetch = prefetch_expire,
         .is_inner = true,
         .takes_memory = false},
    Kind{.number = kind_of(RequestKind::Read),
         .name = "read",
         .permission = Permission::kReadKey,
         .level = kThird,
         .read = read_version,
         .reads_one_key = true,
         .reads_versions = true},
    Kind{.number = kind_of(RequestKind::History),
         .name = "history",
         .permission = Permission::kReadKey,
         .level = kThird,
         .read = read_history,
         .reads_one_key = true},
    Kind{.number = kRange,
         .name = "range",
         .permission = Permission::kReadBucket,
         .level = kThird,
         .read = read_range,
         .scans = true,
         .reads_versions = true},
    Kind{.number = kListPart,
         .name = "list-part",
         .permission = Permission::kAdmin,
         .level = kThird,
         .read = read_listing,
         .names_a_partition = true,
         .lists_names = true,
         .counts_as_load = false},
    Kind{.number = kind_of(RequestKind::LeaseGrant),
         .name = "lease-grant",
         .permission = Permission::kWriteSomewhere,
         .level = kThird,
         .validate = validate_grant,
         .apply = apply_grant,
         .prefetch = prefetch_lease,
         .is_durable = true,
         .names_a_lease = true},
    Kind{.number = kind_of(RequestKind::LeaseRenew),
         .name = "lease-renew",
         .permission = Permission::kLeaseKeys,
         .level = kThird,
         .validate = validate_grant,
         .apply = apply_renew,
         .prefetch = prefetch_lease,
         .is_durable = true,
         .names_a_lease = true},
    Kind{.number = kind_of(RequestKind::LeaseRevoke),
         .name = "lease-revoke",
         .permission = Permission::kLeaseKeys,
         .level = kThird,
         .validate = validate_grant,
         .apply = apply_revoke,
         .prefetch = prefetch_lease,
         .is_durable = true,
         .names_a_lease = true},
    Kind{.number = kind_of(RequestKind::LeaseAttach),
         .name = "lease-attach",
         .permission = Permission::kAttach,
         .level = kThird,
         .validate = validate_attach,
         .apply = apply_attach,
         .prefetch = prefetch_lease,
         .is_durable = true,
         .names_a_lease = true},
    Kind{.number = kLeaseShow,
         .name = "lease-show",
         .permission = Permission::kLeaseKeys,
         .level = kThird,
         .read = read_lease,
         .is_durable = true,
         .names_a_lease = true,
         .reports_stamp = true},
    Kind{.number = kind_of(RequestKind::LeaseDetach),
         .name = "lease-detach",
         .permission = Permission::kAdmin,
         .level = kDetachLevel,
         .validate = validate_detach,
         .apply = apply_detach,
         .prefetch = prefetch_lease,
         .is_durable = true,
         .names_a_lease = true},
    Kind{.number = kind_of(RequestKind::LeaseClose),
         .name = "lease-close",
         .permission = Permission::kAdmin,
         .level = kDetachLevel,
         .validate = validate_drop,
         .apply = apply_close,
         .is_durable = true},
    Kind{.number = kLeaseDrop,
         .name = "lease-drop",
         .permission = Permission::kAdmin,
         .level = kThird,
         .validate = validate_drop,
         .apply = apply_drop,
         .takes_memory = false},
    Kind{.number = kLeaseForget,
         .name = "lease-forget",
         .permission = Permission::kAdmin,
         .level = kThird,
         .validate = validate_forget,
         .apply = apply_forget,
         .names_a_lease = true,
         .takes_memory = false},
    Kind{.number = kLock,
         .name = "lock",
         .permission = Permission::kWriteKey,
         .level = kThird,
         .validate = validate_lock,
         .apply = apply_lock,
         .names = kLockPrefix},
    Kind{.number = kind_of(RequestKind::LockRenew),
         .name = "lock-renew",
         .permission = Permission::kHeldLock,
         .level = kThird,
         .validate = validate_lock_owner,
         .apply = apply_lock_renew,
         .names = kLockPrefix,
         .takes_memory = false},
    Kind{.number = kUnlock,
         .name = "unlock",
         .permission = Permission::kHeldLock,
         .level = kThird,
         .validate = validate_lock_owner,
         .apply = apply_unlock,
         .names = kLockPrefix,
         .takes_memory = false},
    Kind{.number = kLockShow,
         .name = "lock-show",
         .permission = Permission::kReadKey,
         .level = kThird,
         .read = read_lock,
         .names = kLockPrefix,
         .expires_key = false},
    Kind{.number = kind_of(RequestKind::SequenceCreate),
         .name = "sequence-create",
         .permission = Permission::kWriteKey,
         .level = kThird,
         .validate = validate_sequence,
         .apply = apply_sequence_create,
         .names = kSequencePrefix,
         .is_durable = true},
    Kind{.number = kind_of(RequestKind::SequenceAlter),
         .name = "sequence-alter",
         .permission = Permission::kAdminKey,
         .level = kThird,
         .validate = validate_sequence_alter,
         .apply = apply_sequence_alter,
         .names = kSequencePrefix,
         .is_durable = true},
    Kind{.number = kSequenceNext,
         .name = "sequence-next",
         .permission = Permission::kWriteKey,
         .level = kThird,
         .validate = validate_sequence_next,
         .apply = apply_sequence_next,
         .names = kSequencePrefix,
         .is_durable = true},
    Kind{.number = kind_of(RequestKind::SequenceDelete),
         .name = "sequence-delete",
         .permission = Permission::kAdminKey,
         .level = kThird,
         .apply = apply_sequence_delete,
         .names = kSequencePrefix,
         .is_durable = true},
    Kind{.number = kSequenceGet,
         .name = "sequence-get",
         .permission = Permission::kReadKey,
         .level = kThird,
         .read = read_sequence_record,
         .names = kSequencePrefix,
         .is_durable = true},
    Kind{.number = kEphemeralBegin,
         .name = "ephemeral-begin",
         .permission = Permission::kAdmin,
         .level = kThird,
         .validate = validate_ephemeral_begin,
         .apply = apply_ephemeral_begin,
         .is_inner = true},
    Kind{.number = kEphemeralPart,
         .name = "ephemeral-part",
         .permission = Permission::kAdmin,
         .level = kThird,
         .validate = validate_ephemeral_part,
         .apply = apply_ephemeral_part,
         .is_inner = true},
    Kind{.number = kCommit,
         .name = "commit",
         .permission = Permission::kCommit,
         .level = kThird,
         .validate = validate_commit,
         .apply = apply_commit,
         .prefetch = prefetch_commit,
         .checks_itself = true,
         .keys = KeyPlace::kInWrites,
         .needs_quota = true},
    Kind{.number = kPrepare,
         .name = "prepare",
         .permission = Permission::kAdmin,
         .level = kThird,
         .validate = validate_prepare,
         .apply = apply_prepare,
         .prefetch = prefetch_prepare,
         .checks_itself = true,
         .is_of_nodes = true,
         .keys = KeyPlace::kInWrites,
         .writes_intents = true},
    Kind{.number = kDecide,
         .name = "decide",
         .permission = Permission::kAdmin,
         .level = kThird,
         .validate = validate_decide,
         .apply = apply_decide,
         .is_durable = true,
         .checks_itself = true,
         .is_of_nodes = true,
         .resolves_intents = true},
    Kind{.number = kResolve,
         .name = "resolve",
         .permission = Permission::kAdmin,
         .level = kThird,
         .validate = validate_resolve,
         .apply = apply_resolve,
         .prefetch = prefetch_resolve,
         .checks_itself = true,
         .is_of_nodes = true,
         .takes_memory = false,
         .resolves_intents = true},
    Kind{.number = kTxnForget,
         .name = "txn-forget",
         .permission = Permission::kAdmin,
         .level = kThird,
         .validate = validate_txn_forget,
         .apply = apply_txn_forget,
         .is_durable = true,
         .checks_itself = true,
         .is_of_nodes = true},
    Kind{.number = kTxnShow,
         .name = "txn-show",
         .permission = Permission::kAdmin,
         .level = kThird,
         .read = read_transaction,
         .checks_itself = true,
         .is_of_nodes = true},
    Kind{.number = kTxnCheck,
         .name = "txn-check",
         .permission = Permission::kAdmin,
         .level = kThird,
         .read = read_check,
         .checks_itself = true,
         .is_of_nodes = true,
         .names_a_partition = true,
         .reads_versions = true},
    Kind{.number = kTxnClaim,
         .name = "txn-claim",
         .permission = Permission::kTxnClaim,
         .level = kQueueLevel,
         .read = read_nothing,
         .checks_itself = true},
    Kind{.number = kTxnAcquire,
         .name = "txn-acquire",
         .permission = Permission::kAdmin,
         .level = kQueueLevel,
         .read = read_nothing,
         .checks_itself = true,
         .is_of_nodes = true,
         .names_a_partition = true},
    Kind{.number = kTxnStage,
         .name = "txn-stage",
         .permission = Permission::kCommit,
         .level = kLargeTransactionsLevel,
         .read = read_nothing,
         .is_durable = true,
         .checks_itself = true,
         .keys = KeyPlace::kInWrites,
         .needs_quota = true},
    Kind{.number = kTxnReserve,
         .name = "txn-reserve",
         .permission = Permission::kAdmin,
         .level = kLargeTransactionsLevel,
         .read = read_nothing,
         .is_durable = true,
         .checks_itself = true,
         .is_of_nodes = true,
         .names_a_partition = true},
    Kind{.number = kTxnIntents,
         .name = "txn-intents",
         .permission = Permission::kAdmin,
         .level = kLargeTransactionsLevel,
         .read = read_intents,
         .is_durable = true,
         .checks_itself = true,
         .is_of_nodes = true,
         .names_a_partition = true},
    Kind{.number = kTxnReadKeys,
         .name = "txn-read-keys",
         .permission = Permission::kAdmin,
         .level = kKeyGroupsLevel,
         .read = read_key_group,
         .is_durable = true,
         .checks_itself = true,
         .is_of_nodes = true,
         .names_a_partition = true,
         .reads_versions = true},
    Kind{.number = kTxnLock,
         .name = "txn-lock",
         .permission = Permission::kTxnLock,
         .level = kThird,
         .read = read_nothing,
         .is_durable = true,
         .checks_itself = true,
         .reach = reach_of_lock},
    Kind{.number = kTxnUnlock,
         .name = "txn-unlock",
         .permission = Permission::kReadSomewhere,
         .level = kThird,
         .read = read_nothing,
         .is_durable = true,
         .checks_itself = true,
         .reach = reach_of_lock},
    Kind{.number = kTxnRead,
         .name = "txn-read",
         .permission = Permission::kTxnRead,
         .level = kThird,
         .read = read_single_partition},
    Kind{.number = kTxnConfirm,
         .name = "txn-confirm",
         .permission = Permission::kTxnConfirm,
         .level = kConfirmLevel,
         .read = read_nothing,
         .is_durable = true,
         .checks_itself = true},
    Kind{.number = kTxnBarrier,
         .name = "txn-barrier",
         .permission = Permission::kAdmin,
         .level = kConfirmLevel,
         .read = read_barrier,
         .is_durable = true,
         .checks_itself = true,
         .is_of_nodes = true,
         .names_a_partition = true},
    of_split_merge(kSplit, "split"),
    of_split_merge(kFreeze, "freeze"),
    of_split_merge(kUnfreeze, "unfreeze"),
    of_split_merge(kAbsorb, "absorb"),
    of_split_merge(kContent, "content", read_content),
    of_split_merge(kReplicas, "replicas", read_replicas),
    of_keyspaces(kKeyspaceWrite, "keyspace-write"),
    of_keyspaces(kKeyspaceRead, "keyspace-read"),
    of_keyspaces(kKeyspaceAwait, "keyspace-await"),
    Kind{.number = kUsage,
         .name = "usage",
         .permission = Permission::kAdmin,
         .level = kUsageLevel,
         .read = read_usage,
         .is_durable = true,
         .checks_itself = true,
         .is_of_nodes = true,
         .reach = reach_of_walk<decode_usage_query>,
         .keys = KeyPlace::kNone,
         .counts_as_load = false},
    Kind{.number = kListHeld,
         .name = "list-held",
         .permission = Permission::kAdmin,
         .level = kHeldKeysLevel,
         .read = read_held_keys,
         .is_durable = true,
         .checks_itself = true,
         .is_of_nodes = true,
         .reach = reach_of_walk<decode_held_query>,
         .keys = KeyPlace::kNone,
         .counts_as_load = false},
    Kind{.number = kImportEpoch,
         .name = "import-epoch",
         .permission = Permission::kAdmin,
         .level = kImportEpochLevel,
         .validate = validate_epoch_raise,
         .apply = apply_epoch_raise,
         .is_inner = true,
         .is_durable = true,
         .checks_itself = true,
         .is_of_nodes = true,
         .reach = reach_of_walk<decode_epoch_raise>,
         .keys = KeyPlace::kNone},
    Kind{.number = kTokenFloor,
         .name = "token-floor",
         .permission = Permission::kAdmin,
         .level = kTokenFloorLevel,
         .validate = validate_floor_raise,
         .apply = apply_floor_raise,
         .is_inner = true,
         .is_of_operators = true,
         .is_durable = true,
         .checks_itself = true,
         .reach = reach_of_walk<decode_floor_raise>,
         .keys = KeyPlace::kNone},
    Kind{.number = kEvict,
         .name = "evict",
         .permission = Permission::kAdmin,
         .level = kEvictionLevel,
         .validate = validate_evict,
         .apply = apply_evict,
         .prefetch = prefetch_evict,
         .is_inner = true,
         .is_durable = true,
         .checks_itself = true,
         .is_of_nodes = true,
         .names_a_partition = true,
         .keys = KeyPlace::kNone},
    Kind{.number = kDump,
         .name = "backup",
         .permission = Permission::kAdmin,
         .level = kSplitMergeLevel,
         .read = read_dump,
         .is_durable = true,
         .checks_itself = true,
         .reach = reach_of_walk<decode_dump_request>,
         .keys = KeyPlace::kNone},
};

static_assert(std::ranges::max(kKinds, {}, &Kind::level).level <= kCurrentSemanticLevel,
              "a new level needs a higher kCurrentSemanticLevel (runtime/ids.h)");
static_assert(std::ranges::count(kKinds, Permission::kUnset, &Kind::permission) == 0,
              "every kind names its permission");

// The positions of a query, where intents may block it.
PositionRange positions_of(const Query& query) {
  if (properties_of(query.kind).scans) return positions_of_space(query.key);
  std::string position = position_of(query.key);
  std::string end = position;
  end.back() = '\x02';
  return {std::move(position), std::move(end)};
}

bool reads_key_at_snapshot(const Query& query) {
  if (query.kind != kind_of(RequestKind::Read) || query.at == kLatest) return false;
  const auto body = Body<keys::Read>::read(query.body);
  return body && (*body)->revision() < 0;
}

const Transactions::Intents::value_type* blocker_of(const Transactions& transactions,
                                                    const Query& query) {
  // A later intent commits after the read has begun, so one key may show its state before that.
  if (properties_of(query.kind).reads_one_key || query.kind == kTxnRead)
    return transactions.blocker_of(positions_of(query), std::min(query.at, query.last_intent));
  if (query.kind != kListPart) return transactions.blocker_of(positions_of(query), query.at);
  // A listing shows names alone: any key of its prefix may come or go.
  const std::string prefix = listed_prefix(query);
  for (const auto& intent : transactions.intents())
    if (intent.second.version <= std::min(query.at, query.last_intent) &&
        key_of(intent.first).starts_with(prefix))
      return &intent;
  return nullptr;
}

Timestamp newest_intent(const Transactions& transactions) {
  Timestamp newest;
  for (const auto& [position, intent] : transactions.intents())
    newest = std::max(newest, intent.version);
  return newest;
}

// Each kind calls Query::shown() for the versions in its body.
Result<Answer> read_at_open_version(const Kind& kind, StateMachine& state, const Query& query) {
  ASSIGN_OR_RETURN(Answer answer, kind.read(state, query));
  if (answer.record) answer.record->version = query.shown(answer.record->version);
  for (ScanItem& item : answer.page.items) item.record.version = query.shown(item.record.version);
  return answer;
}

Result<Answer> read_stored(StateMachine& state, const Query& query) {
  const Kind* kind = find_kind(query.kind);
  CHECK(kind && kind->read);  // callers send only queries
  const Transactions& transactions = state.transactions();
  if (!transactions.intents().empty() && !kind->checks_itself)
    if (const auto* found = blocker_of(transactions, query)) {
      if (found->second.commit && query.kind == kTxnRead) return kind->read(state, query);
      if (found->second.commit && reads_key_at_snapshot(query)) {
        ASSIGN_OR_RETURN(std::optional<Answer> shown, read_committed(state, query, found->second));
        if (shown) return *std::move(shown);
      }
      Answer answer;
      answer.blocked_read = std::make_unique<BlockedRead>(
          BlockedRead{encode_intent_owner(found->first, found->second), query});
      // Later intents would starve a read that has no snapshot.
      if (query.at == kLatest && query.last_intent == kLatest)
        answer.blocked_read->query.last_intent =
            kind->lists_names ? newest_intent(transactions) : found->second.version;
      return answer;
    }
  return query.open_version ? read_at_open_version(*kind, state, query) : kind->read(state, query);
}

}  // namespace

Result<Answer> read(StateMachine& state, const Query& query) {
  Result<Answer> answer = read_stored(state, query);
  if (!answer || query.takes_headers) return answer;
  if (!answer->page.items.empty() ||
      (answer->record && is_tree_of(kStringTree, answer->record->value)))
    if (Result<> joined = join_strings(state, query, *answer); !joined)
      answer = fail(std::move(joined.error()));
  return answer;
}

constexpr std::array<const Kind*, 256> kKindsByNumber = [] {
  std::array<const Kind*, 256> table{};
  for (const Kind& kind : kKinds) table[uint8_t(kind.number)] = &kind;
  return table;
}();

}  // namespace kahuna::partition
