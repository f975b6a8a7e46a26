// The semantic levels of a running cluster, and the first level of each newer feature. A level fixes
// the rules for entries, and the formats that nodes write and send. A cluster's level rises when all
// its members know the next one (kahuna/node/cluster/registry.h). schemas/formats.md lists their
// commits, and old_levels.h has the levels that only stored data can have.
#pragma once

#include "runtime/ids.h"

namespace kahuna {

// The level of the last release, 0.5.0. A node treats its cluster as having at least this level from
// its first moment, and refuses every program that knows less.
inline constexpr SemanticLevel kOldestLiveLevel{12};
inline constexpr SemanticLevel kCurrentSemanticLevel{13};  // the highest that this program knows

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
inline constexpr SemanticLevel kLockLimitLevel{13};      // a shared lock may have a limit
inline constexpr SemanticLevel kTakenNumbersLevel{13};   // a commit takes numbers of a sequence
inline constexpr SemanticLevel kMemberNumbersLevel{13};  // each member has a number of its own

}  // namespace kahuna
