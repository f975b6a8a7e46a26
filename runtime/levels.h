// The semantic levels, and the first level of each feature. A level fixes the rules for entries, and
// the formats that nodes write and send. A cluster's level rises when all its members know the next
// one (kahuna/node/cluster/registry.h). schemas/formats.md lists their commits.
#pragma once

#include "runtime/ids.h"

namespace kahuna {

// Every member of any cluster knows it. Commands carry a log time; those of level 1 do not.
inline constexpr SemanticLevel kFirstSemanticLevel{2};
inline constexpr SemanticLevel kOldestLiveLevel{12};       // the last release has it
inline constexpr SemanticLevel kCurrentSemanticLevel{13};  // the highest that this program knows

// Commands and replies have bodies, versions are timestamps, and records have further fields.
inline constexpr SemanticLevel kBodiesLevel{3};
inline constexpr SemanticLevel kSplitMergeLevel{4};  // partitions split, merge and move
inline constexpr SemanticLevel kKeyspaceLevel{5};    // keyspaces for the clients of etcd

inline constexpr SemanticLevel kConfirmLevel{6};    // leaders mark uncertain reads
inline constexpr SemanticLevel kLargeStepLevel{6};  // keyspaces: shared places, wider limits
inline constexpr SemanticLevel kRelayLevel{6};      // the kRelay frame
inline constexpr SemanticLevel kWithdrawLevel{6};   // forwarded waiters leave a lock's queue

inline constexpr SemanticLevel kCommitMarginLevel{7};     // a keyspace keeps its history longer
inline constexpr SemanticLevel kDeferredHeadersLevel{7};  // in the journal
inline constexpr SemanticLevel kLoopLinksLevel{7};        // each loop connects to the peers
inline constexpr SemanticLevel kPackedMessagesLevel{7};   // between replicas

inline constexpr SemanticLevel kAccountsLevel{8};   // users and roles of a keyspace
inline constexpr SemanticLevel kDatabasesLevel{8};  // databases, pages and the frontends' state
inline constexpr SemanticLevel kLoadLevel{8};       // the import of a keyspace
inline constexpr SemanticLevel kReleaseLevel{8};    // compaction frees the quota of a full keyspace
inline constexpr SemanticLevel kUsageLevel{8};      // reports, quotas and settings

inline constexpr SemanticLevel kDetachLevel{9};      // a lease drops the keys that have left it
inline constexpr SemanticLevel kFenceLevel{9};       // fences of shared locks
inline constexpr SemanticLevel kGapNoticeLevel{9};   // publishers report lost messages
inline constexpr SemanticLevel kIdentityLevel{9};    // conflicts on versions and times to live
inline constexpr SemanticLevel kKeptFieldsLevel{9};  // a write keeps a deadline or a lease alone
inline constexpr SemanticLevel kLiveRowsLevel{9};    // validation counts no tombstones
inline constexpr SemanticLevel kMergedOperationsLevel{9};  // request ids outlast a merge
inline constexpr SemanticLevel kSpacingLevel{9};           // TML4 of kahuna/txn/timeline.h

inline constexpr SemanticLevel kDeadlineShiftLevel{10};  // a merge records how deadlines moved
// Transactions take automatic locks, and a commit may write a key repeatedly.
inline constexpr SemanticLevel kQueueLevel{10};

inline constexpr SemanticLevel kEvictionLevel{11};           // a quota evicts keys
inline constexpr SemanticLevel kLargeTransactionsLevel{11};  // they are prepared in pieces
inline constexpr SemanticLevel kLargeValuesLevel{11};        // Redis strings and elements in pages
inline constexpr SemanticLevel kNotificationsLevel{11};      // shard channels, events of commands
inline constexpr SemanticLevel kStreamsLevel{11};            // Redis streams

inline constexpr SemanticLevel kLeasedWritesLevel{12};  // a transaction writes under a lease
inline constexpr SemanticLevel kRenewalsLevel{12};  // locks of transactions are renewed, or yield
inline constexpr SemanticLevel kUniqueVersionsLevel{12};  // a version names one write of its key
inline constexpr SemanticLevel kKeptRepliesLevel{12};     // replies stay by time, long ones too
inline constexpr SemanticLevel kDueKeysLevel{12};         // no commit builds on an unread due key
inline constexpr SemanticLevel kPackedHeadersLevel{12};   // in the journal
inline constexpr SemanticLevel kFieldExpiryLevel{12};     // single fields of a Redis hash expire
inline constexpr SemanticLevel kHeldKeysLevel{12};        // an import follows a Redis
inline constexpr SemanticLevel kJoinedStringsLevel{12};   // strings below 1 MiB lie in pages
inline constexpr SemanticLevel kLockPlacesLevel{12};  // a lock's queue passes to the next leader

inline constexpr SemanticLevel kExpiryMarkLevel{13};     // the tombstone of an expiry is marked
inline constexpr SemanticLevel kWrongTypeLevel{13};      // a plan gets no collection of Redis
inline constexpr SemanticLevel kKeptLeaseLevel{13};      // keeping the time keeps the lease
inline constexpr SemanticLevel kWriteBarrierLevel{13};   // a backup keeps the order of writes
inline constexpr SemanticLevel kDowntimeLevel{13};       // deadlines count the downtime
inline constexpr SemanticLevel kCreatorMarkLevel{13};    // a key's creator sets the mark of Redis
inline constexpr SemanticLevel kListingReadsLevel{13};   // a commit validates Redis' listings
inline constexpr SemanticLevel kImportEpochLevel{13};    // only the importer writes its keys
inline constexpr SemanticLevel kTokenExpiryLevel{13};    // a user's token may expire
inline constexpr SemanticLevel kTokenFloorLevel{13};     // an import raises the fencing tokens
inline constexpr SemanticLevel kBcryptLevel{13};         // accounts of keyspaces have etcd's hashes
inline constexpr SemanticLevel kMemberNumbersLevel{13};  // each member has a number of its own

}  // namespace kahuna
