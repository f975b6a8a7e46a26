// The methods that the workloads call: their names in gRPC and REST, and the types of their replies.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string_view>

namespace kahuna::sim::http {

// The numbers of the .proto files.
inline constexpr int64_t kSet = 0, kNotSet = 1, kExtended = 2, kGot = 3, kDeleted = 4, kLocked = 5,
                         kUnlocked = 6, kCommitted = 8, kRolledBack = 9, kExists = 10,
                         kErrored = 99, kInvalidInput = 100, kMustRetry = 101, kAborted = 102,
                         kDoesNotExist = 103, kAlreadyLocked = 104;
inline constexpr int64_t kLockGranted = 0, kLockBusy = 1, kLockExtended = 2, kLockReleased = 3,
                         kLockShown = 4, kLockIsFree = 102, kLockOfAnother = 103;
inline constexpr int64_t kSequenceDone = 0, kSequenceNotFound = 1, kSequenceExists = 2,
                         kSequenceInvalid = 3, kSequenceExhausted = 4, kSequenceMustRetry = 5;
inline constexpr int64_t kIfAbsent = 8, kIfRevision = 32, kPersistent = 1;

struct Method {
  std::string_view rpc, route;
  int64_t batch_type = 0;  // 0: no batch stream carries it
  // Types that are results, and no errors. None: only the items of its reply have types.
  std::array<std::optional<int64_t>, 4> results;
  std::string_view keys_verb;  // for the same request at /v1/keys, outside of sessions
};

inline constexpr Method kSetKey{
    "/KeyValuer/TrySetKeyValue", "/v1/kv/try-set", 1, {kSet, kNotSet}, "PUT"};
inline constexpr Method kSetMany{"/KeyValuer/TrySetManyKeyValue", "/v1/kv/try-set-many", 2};
inline constexpr Method kExtendKey{
    "/KeyValuer/TryExtendKeyValue", "/v1/kv/try-extend", 3, {kExtended, kDoesNotExist}};
inline constexpr Method kDeleteKey{
    "/KeyValuer/TryDeleteKeyValue", "/v1/kv/try-delete", 4, {kDeleted, kDoesNotExist}, "DELETE"};
inline constexpr Method kGetKey{
    "/KeyValuer/TryGetKeyValue", "/v1/kv/try-get", 5, {kGot, kDoesNotExist}, "GET"};
inline constexpr Method kGetMany{"/KeyValuer/TryGetManyValues", "/v1/kv/try-get-many"};
inline constexpr Method kKeyExists{
    "/KeyValuer/TryExistsKeyValue", "/v1/kv/try-exists", 6, {kExists, kDoesNotExist}};
inline constexpr Method kRunScript{
    "/KeyValuer/TryExecuteTransactionScript", "/v1/kv/try-execute-tx-script", 7, {kSet, kGot}};
inline constexpr Method kGetBucket{"/KeyValuer/GetByBucket", "/v1/kv/get-by-bucket", 9, {kGot}};
inline constexpr Method kListPrefix{
    "/KeyValuer/ScanAllByPrefix", "/v1/kv/scan-all-by-prefix", 10, {kGot}, "GET"};
inline constexpr Method kGetRange{"/KeyValuer/GetByRange", "/v1/kv/get-by-range", 0, {kGot}};
inline constexpr Method kGetPages{"/KeyValuer/GetByRangeStream", "/v1/kv/get-by-range", 0, {kGot}};

inline constexpr Method kBegin{
    "/KeyValuer/StartTransaction", "/v1/kv/start-tx-session", 11, {kSet}};
inline constexpr Method kCommit{"/KeyValuer/CommitTransaction",
                                "/v1/kv/commit-tx-session",
                                12,
                                {kCommitted, kRolledBack, kAborted}};
inline constexpr Method kRollBack{
    "/KeyValuer/RollbackTransaction", "/v1/kv/rollback-tx-session", 13, {kCommitted, kRolledBack}};
inline constexpr Method kLockKey{"/KeyValuer/TryAcquireExclusiveLock",
                                 "/v1/kv/try-acquire-exclusive-lock",
                                 8,
                                 {kLocked, kAlreadyLocked}};
inline constexpr Method kLockRange{"/KeyValuer/TryAcquireExclusiveRangeLock",
                                   "/v1/kv/try-acquire-range-lock",
                                   0,
                                   {kLocked, kAlreadyLocked}};
inline constexpr Method kUnlockRange{
    "/KeyValuer/TryReleaseExclusiveRangeLock", "/v1/kv/try-release-range-lock", 0, {kUnlocked}};

inline constexpr Method kTryLock{
    "/Locker/TryLock", "/v1/locks/try-lock", 1, {kLockGranted, kLockBusy}};
inline constexpr Method kExtendLock{"/Locker/TryExtendLock",
                                    "/v1/locks/try-extend",
                                    2,
                                    {kLockExtended, kLockIsFree, kLockOfAnother}};
inline constexpr Method kUnlock{
    "/Locker/Unlock", "/v1/locks/try-unlock", 3, {kLockReleased, kLockIsFree, kLockOfAnother}};
inline constexpr Method kShowLock{
    "/Locker/GetLock", "/v1/locks/get-info", 4, {kLockShown, kLockIsFree}};

inline constexpr Method kCreateSequence{
    "/Sequencer/CreateSequence", "/v1/sequences/create", 0, {kSequenceDone, kSequenceExists}};
inline constexpr Method kNextValue{
    "/Sequencer/NextSequenceValue",
    "/v1/sequences/next",
    0,
    {kSequenceDone, kSequenceNotFound, kSequenceInvalid, kSequenceExhausted}};
inline constexpr Method kReserveValues{"/Sequencer/ReserveSequenceRange", "/v1/sequences/reserve",
                                       0, kNextValue.results};
inline constexpr Method kUpdateSequence{"/Sequencer/UpdateSequence", "/v1/sequences/update", 0,
                                        kNextValue.results};
inline constexpr Method kShowSequence{
    "/Sequencer/GetSequence", "/v1/sequences/get", 0, {kSequenceDone, kSequenceNotFound}};
inline constexpr Method kDeleteSequence{"/Sequencer/DeleteSequence", "/v1/sequences/delete", 0,
                                        kShowSequence.results};

}  // namespace kahuna::sim::http
