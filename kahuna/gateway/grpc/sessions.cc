// KeyValuer: interactive transactions, their locks on keys, and snapshot holds.
#include "kahuna/gateway/compat/history.h"
#include "kahuna/gateway/grpc/entries.h"
#include "kahuna/gateway/grpc/method.h"
#include "schemas/protobuf_generated.h"

namespace kahuna::gateway::grpc {
namespace {

using compat::LockKeys;
using compat::Operations;
using compat::Type;

std::string begin(Suspend s, Operations& operations, const Fields& request) {
  using In = pb::StartTransactionRequest;
  using Out = pb::StartTransactionResponse;
  constexpr int kYield = 2;  // REST has no number for "unspecified", and says 1
  const compat::Begin begin{.coordinator_key = request.text(In::kCoordinatorKey),
                            .timeout_ms = request.small(In::kTimeout),
                            .is_optimistic = request.flag(In::kLockingType),
                            .only_durable = request.flag(In::kDecisionDurability),
                            .validates_reads = request.flag(In::kReadValidation),
                            .at = read_moment(request, In::kReadTimestampNode),
                            .yields = request.small(In::kConflictPolicy) == kYield};
  compat::Moment session;
  const compat::End begun = operations.begin(s, begin, session);
  Writer reply;
  reply.number(Out::kType, number_of(begun.type)).moment(Out::kTransactionIdNode, session);
  return reply.text(Out::kCoordinatorKey, begun.type == Type::kSet ? begin.coordinator_key : "")
      .take();
}

std::string commit(Suspend s, Operations& operations, const Fields& request) {
  using In = pb::CommitTransactionRequest;
  using Out = pb::CommitTransactionResponse;
  const compat::End end =
      operations.commit(s, read_within<In>(request), request.text(In::kRecordAnchorKey));
  Writer reply;
  return reply.number(Out::kType, number_of(end.type))
      .text(Out::kRecordAnchorKey, end.anchor)
      .moment(Out::kCommitTimestampNode, end.committed)
      .take();
}

std::string roll_back(Suspend s, Operations& operations, const Fields& request) {
  using In = pb::RollbackTransactionRequest;
  const compat::End end =
      operations.roll_back(s, read_within<In>(request), request.text(In::kRecordAnchorKey));
  return Writer().number(pb::RollbackTransactionResponse::kType, number_of(end.type)).take();
}

template <class In>
LockKeys read_key_lock(const Fields& request) {
  LockKeys lock{.ephemeral = is_ephemeral(request, In::kDurability),
                .within = read_within<In>(request)};
  if constexpr (requires { In::kStartKey; }) {
    lock.what = LockKeys::What::kRange;
    lock.bounds = read_bounds<In>(request);
  } else {
    constexpr bool kIsKey = requires { In::kKey; };
    lock.what = kIsKey ? LockKeys::What::kKey : LockKeys::What::kPrefix;
    lock.bounds = {.prefix = read_key_or_prefix<In>(request)};
  }
  return lock;
}

// The responses for keys, prefixes and ranges have these fields alike.
using LockKeysResponse = pb::TryAcquireExclusiveLockResponse;

template <class In>
std::string lock_keys(Suspend s, Operations& operations, const Fields& request) {
  LockKeys lock = read_key_lock<In>(request);
  lock.expires_ms = request.small(In::kExpiresMs);
  if constexpr (requires { In::kMode; }) lock.shared = request.flag(In::kMode);
  const compat::Held held = operations.lock_keys(s, lock);
  return Writer()
      .number(LockKeysResponse::kType, number_of(held.type))
      .moment(LockKeysResponse::kHolderTransactionIdNode, held.holder)
      .take();
}

template <class In>
std::string unlock_keys(Suspend s, Operations& operations, const Fields& request) {
  const Type type = operations.unlock_keys(s, read_key_lock<In>(request));
  return Writer().number(LockKeysResponse::kType, number_of(type)).take();
}

std::string hold(Suspend s, Operations& operations, const Fields& request) {
  using In = pb::AcquireSnapshotHoldRequest;
  using Out = pb::AcquireSnapshotHoldResponse;
  const compat::Hold hold =
      operations.hold(s, request.text(In::kHolderId), read_moment(request, In::kTimestampNode),
                      request.small(In::kLeaseMs));
  return Writer()
      .number(Out::kType, number_of(hold.type))
      .text(Out::kHoldId, hold.id)
      .moment(Out::kLeaseExpiryNode, hold.expires)
      .take();
}
std::string renew_hold(Suspend s, Operations& operations, const Fields& request) {
  using In = pb::RenewSnapshotHoldRequest;
  using Out = pb::RenewSnapshotHoldResponse;
  const compat::Hold hold =
      operations.renew_hold(s, request.text(In::kHoldId), request.small(In::kLeaseMs));
  return Writer()
      .number(Out::kType, number_of(hold.type))
      .moment(Out::kLeaseExpiryNode, hold.expires)
      .take();
}
std::string release_hold(Suspend s, Operations& operations, const Fields& request) {
  const auto hold =
      operations.release_hold(s, request.text(pb::ReleaseSnapshotHoldRequest::kHoldId));
  return Writer().number(pb::ReleaseSnapshotHoldResponse::kType, number_of(hold.type)).take();
}
std::string snapshot_floor(Suspend s, Operations& operations, const Fields&) {
  const compat::Floor floor = operations.floor(s);
  return Writer()
      .moment(pb::GetSnapshotFloorResponse::kEffectiveFloorNode, floor.floor)
      .number(pb::GetSnapshotFloorResponse::kLiveHolds, floor.holds)
      .number(pb::GetSnapshotFloorResponse::kType, number_of(floor.type))
      .take();
}

std::string hold_history(Suspend s, Operations& operations, const Fields& request) {
  using In = pb::HistoryHoldRequest;
  compat::HistoryCommand command{
      .what = static_cast<compat::HistoryCommand::What>(request.small(In::kOperation)),
      .holder = request.text(In::kHolderId),
      .partitions = request.numbers(In::kPartitions),
      .at = read_moment(request, In::kTimestampNode),
      .lease_ms = request.small(In::kLeaseMs)};
  for (const std::string_view id : request.all(In::kHoldIds)) command.ids.emplace_back(id);
  const compat::HistoryReply held = operations.hold_history(s, command);
  Writer reply;
  reply.number(pb::HistoryHoldResponse::kType, number_of(held.type));
  for (const compat::HistoryHold& hold : held.holds)
    reply.message(pb::HistoryHoldResponse::kHolds,
                  Writer()
                      .text(pb::HistoryHoldInfo::kHoldId, hold.id)
                      .text(pb::HistoryHoldInfo::kHolderId, hold.holder)
                      .number(pb::HistoryHoldInfo::kPartitionId, hold.partition)
                      .moment(pb::HistoryHoldInfo::kTimestampNode, hold.at)
                      .moment(pb::HistoryHoldInfo::kLeaseExpiryNode, hold.expires)
                      .take());
  return reply.take();
}

constexpr Method kSessionMethods[] = {
    {"TryAcquireExclusiveLock",
     lock_keys<pb::TryAcquireExclusiveLockRequest>,
     {BatchType::kTryAcquireExclusiveLock, Envelope::kTryAcquireExclusiveLock}},
    {"StartTransaction", begin, {BatchType::kTryStartTransaction, Envelope::kStartTransaction}},
    {"CommitTransaction", commit, {BatchType::kTryCommitTransaction, Envelope::kCommitTransaction}},
    {"RollbackTransaction",
     roll_back,
     {BatchType::kTryRollbackTransaction, Envelope::kRollbackTransaction}},
    {"TryAcquireExclusivePrefixLock", lock_keys<pb::TryAcquireExclusivePrefixLockRequest>},
    {"TryAcquireExclusiveRangeLock", lock_keys<pb::TryAcquireExclusiveRangeLockRequest>},
    {"TryReleaseExclusiveLock", unlock_keys<pb::TryReleaseExclusiveLockRequest>},
    {"TryReleaseExclusivePrefixLock", unlock_keys<pb::TryReleaseExclusivePrefixLockRequest>},
    {"TryReleaseExclusiveRangeLock", unlock_keys<pb::TryReleaseExclusiveRangeLockRequest>},
    {"AcquireSnapshotHold", hold},
    {"RenewSnapshotHold", renew_hold},
    {"ReleaseSnapshotHold", release_hold},
    {"GetSnapshotFloor", snapshot_floor},
    {"HistoryHold", hold_history},
};

}  // namespace

std::span<const Method> session_methods() {
  return kSessionMethods;
}

}  // namespace kahuna::gateway::grpc
