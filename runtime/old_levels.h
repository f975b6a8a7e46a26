// The levels up to that of the last release (levels.h). No running cluster has a lower one, but each
// entry in a log keeps its level, and is applied by the rules of that level for ever.
//
// Only kahuna/partition, kahuna/keyspace and kahuna/migrations may use these names (tests/layering).
#pragma once

#include "runtime/levels.h"

namespace kahuna {

// The level of 0.1.0. Commands carry a log time; those of level 1 do not.
inline constexpr SemanticLevel kFirstSemanticLevel{2};

// Commands and replies have bodies, versions are timestamps, and records have further fields.
inline constexpr SemanticLevel kBodiesLevel{3};
inline constexpr SemanticLevel kSplitMergeLevel{4};  // partitions split, merge and move
inline constexpr SemanticLevel kKeyspaceLevel{5};    // keyspaces for the clients of etcd

inline constexpr SemanticLevel kConfirmLevel{6};    // leaders mark uncertain reads
inline constexpr SemanticLevel kLargeStepLevel{6};  // keyspaces: shared places, wider limits

inline constexpr SemanticLevel kCommitMarginLevel{7};  // a keyspace keeps its history longer

inline constexpr SemanticLevel kDatabasesLevel{8};  // databases, pages and the frontends' state
inline constexpr SemanticLevel kLoadLevel{8};       // the import of a keyspace
inline constexpr SemanticLevel kReleaseLevel{8};    // compaction frees the quota of a full keyspace
inline constexpr SemanticLevel kUsageLevel{8};      // reports, quotas and settings

inline constexpr SemanticLevel kDetachLevel{9};      // a lease drops the keys that have left it
inline constexpr SemanticLevel kFenceLevel{9};       // fences of shared locks
inline constexpr SemanticLevel kIdentityLevel{9};    // conflicts on versions and times to live
inline constexpr SemanticLevel kKeptFieldsLevel{9};  // a write keeps a deadline or a lease alone
inline constexpr SemanticLevel kLiveRowsLevel{9};    // validation counts no tombstones
inline constexpr SemanticLevel kMergedOperationsLevel{9};  // request ids outlast a merge

inline constexpr SemanticLevel kDeadlineShiftLevel{10};  // a merge records how deadlines moved
// Transactions take automatic locks, and a commit may write a key repeatedly.
inline constexpr SemanticLevel kQueueLevel{10};

inline constexpr SemanticLevel kEvictionLevel{11};           // a quota evicts keys
inline constexpr SemanticLevel kLargeTransactionsLevel{11};  // they are prepared in pieces
inline constexpr SemanticLevel kLargeValuesLevel{11};        // Redis strings and elements in pages
inline constexpr SemanticLevel kNotificationsLevel{11};      // shard channels, events of commands

inline constexpr SemanticLevel kLeasedWritesLevel{12};     // a transaction writes under a lease
inline constexpr SemanticLevel kUniqueVersionsLevel{12};   // a version names one write of its key
inline constexpr SemanticLevel kKeptRepliesLevel{12};      // replies stay by time, long ones too
inline constexpr SemanticLevel kDueKeysLevel{12};          // no commit builds on an unread due key
inline constexpr SemanticLevel kFieldExpiryLevel{12};      // single fields of a Redis hash expire
inline constexpr SemanticLevel kHeldKeysLevel{12};         // an import follows a Redis
inline constexpr SemanticLevel kJoinedStringsLevel{12};    // strings below 1 MiB lie in pages
inline constexpr SemanticLevel kKeyGroupsLevel{12};        // one request reads several keys
inline constexpr SemanticLevel kPrefixRetentionLevel{12};  // a prefix has a retention of its own
// A Prepare may name no time, and a resolution discards an intent above its commit time (I1).
inline constexpr SemanticLevel kPrepareTimesLevel{12};
inline constexpr SemanticLevel kSteppedRevisionsLevel{12};  // KSM5 of keyspace/machine.h

}  // namespace kahuna
